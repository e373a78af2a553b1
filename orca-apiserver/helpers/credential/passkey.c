#include "orca-apiserver/helpers/credential/passkey.h"

#include <fido.h>
#include <fido/eddsa.h>
#include <fido/es256.h>
#include <fido/rs256.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"

#define REQUIRED_FLAGS (CTAP_AUTHDATA_USER_PRESENT | CTAP_AUTHDATA_USER_VERIFIED)

struct bytes {
  uint8_t data[4096];
  size_t len;
};

static bool decode(const json_t *request, const char *key, struct bytes *ret) {
  const char *text = json_text(request, key);
  return crypto_from_base64(text, strlen(text), ret->data, sizeof ret->data, &ret->len) == 0 && ret->len > 0;
}

static json_t *encode(const void *data, size_t len) {
  AUTO_FREE char *text = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
  crypto_base64(data, len, text);
  return json_string(text);
}

struct public_key {
  es256_pk_t *es256;
  eddsa_pk_t *eddsa;
  rs256_pk_t *rs256;
};

static void public_key_fini(struct public_key *key) {
  es256_pk_free(&key->es256);
  eddsa_pk_free(&key->eddsa);
  rs256_pk_free(&key->rs256);
}

/* Returns the member of `key` for this algorithm, or NULL if the key is invalid. */
static const void *public_key_load(struct public_key *key, json_int_t algorithm, const void *data, size_t len) {
  switch (algorithm) {
  case COSE_ES256:
    key->es256 = allocated(es256_pk_new());
    return es256_pk_from_ptr(key->es256, data, len) == FIDO_OK ? key->es256 : NULL;
  case COSE_EDDSA:
    key->eddsa = allocated(eddsa_pk_new());
    return eddsa_pk_from_ptr(key->eddsa, data, len) == FIDO_OK ? key->eddsa : NULL;
  case COSE_RS256:
    key->rs256 = allocated(rs256_pk_new());
    return rs256_pk_from_ptr(key->rs256, data, len) == FIDO_OK ? key->rs256 : NULL;
  default:
    return NULL;
  }
}

json_t *passkey_register(const json_t *request) {
  struct bytes data;
  if (!decode(request, "authenticator_data", &data))
    return NULL;

  json_int_t algorithm = json_int(request, "algorithm");
  AUTO(fido_cred_free) fido_cred_t *credential = allocated(fido_cred_new());
  if (fido_cred_set_type(credential, (int)algorithm) != FIDO_OK)
    return NULL;
  if (fido_cred_set_authdata_raw(credential, data.data, data.len) != FIDO_OK)
    return NULL;

  /* libfido2 checks the hostname and flags only together with an attestation, which most passkeys lack (WebAuthn, section 7.1). */
  uint8_t hash[32];
  const char *hostname = json_text(request, "hostname");
  crypto_sha256(hostname, strlen(hostname), hash);
  if (memcmp(data.data, hash, sizeof hash) != 0 || (fido_cred_flags(credential) & REQUIRED_FLAGS) != REQUIRED_FLAGS)
    return NULL;

  AUTO(public_key_fini) struct public_key key = {0};
  const unsigned char *public_key = fido_cred_pubkey_ptr(credential);
  size_t key_len = fido_cred_pubkey_len(credential), id_len = fido_cred_id_len(credential);
  if (!id_len || !public_key_load(&key, algorithm, public_key, key_len))
    return NULL;

  return allocated(json_pack("{s:o, s:o, s:I}", "id", encode(fido_cred_id_ptr(credential), id_len), "public_key", encode(public_key, key_len),
                             "sign_count", (json_int_t)fido_cred_sigcount(credential)));
}

static bool load_assertion(fido_assert_t *assertion, const json_t *request) {
  struct bytes client, data, signature;
  if (!decode(request, "client_data", &client) || !decode(request, "authenticator_data", &data) || !decode(request, "signature", &signature))
    return false;

  if (fido_assert_set_up(assertion, FIDO_OPT_TRUE) != FIDO_OK || fido_assert_set_uv(assertion, FIDO_OPT_TRUE) != FIDO_OK)
    return false;
  if (fido_assert_set_rp(assertion, json_text(request, "hostname")) != FIDO_OK)
    return false;
  if (fido_assert_set_clientdata(assertion, client.data, client.len) != FIDO_OK)
    return false;
  if (fido_assert_set_count(assertion, 1) != FIDO_OK)
    return false;
  if (fido_assert_set_authdata_raw(assertion, 0, data.data, data.len) != FIDO_OK)
    return false;
  return fido_assert_set_sig(assertion, 0, signature.data, signature.len) == FIDO_OK;
}

json_t *passkey_verify(const json_t *request) {
  struct bytes stored;
  AUTO(fido_assert_free) fido_assert_t *assertion = allocated(fido_assert_new());
  if (!decode(request, "public_key", &stored) || !load_assertion(assertion, request))
    return NULL;

  json_int_t algorithm = json_int(request, "algorithm");
  AUTO(public_key_fini) struct public_key key = {0};
  const void *loaded = public_key_load(&key, algorithm, stored.data, stored.len);
  if (!loaded || fido_assert_verify(assertion, 0, (int)algorithm, loaded) != FIDO_OK)
    return NULL;

  return allocated(json_pack("{s:I}", "sign_count", (json_int_t)fido_assert_sigcount(assertion, 0)));
}
