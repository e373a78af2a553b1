#include "orca-apiserver/helpers/acme/jws.h"

#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"

#define COORDINATE 32u /* bytes; P-256 */

struct jws_key {
  EVP_PKEY *key;
  char x[48], y[48]; /* coordinates, base64url */
};

void jws_base64url(const void *data, size_t len, struct buf *out) {
  char *text = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
  crypto_base64(data, len, text);
  for (char *c = text; *c && *c != '='; c++)
    buf_add_byte(out, *c == '+' ? '-' : *c == '/' ? '_' : (uint8_t)*c);
  free(text);
}

static int no_password(char *out, int size, int writing, void *arg) {
  (void)out;
  (void)size;
  (void)writing;
  (void)arg;
  return 0;
}

static bool coordinate(const EVP_PKEY *key, const char *name, char out[48]) {
  BIGNUM *number = NULL;
  uint8_t bytes[COORDINATE];
  struct buf text = BUF_INIT(64);
  bool ok = EVP_PKEY_get_bn_param(key, name, &number) == 1 && BN_bn2binpad(number, bytes, sizeof bytes) == (int)sizeof bytes;
  BN_free(number);
  if (ok)
    jws_base64url(bytes, sizeof bytes, &text);
  ok = ok && !buf_failed(&text) && text.len < 48;
  if (ok)
    memcpy(out, buf_str(&text), text.len + 1);
  buf_free(&text);
  return ok;
}

struct jws_key *jws_key_open(const char *pem, struct err *err) {
  struct jws_key *k = xcalloc(1, sizeof *k);
  BIO *bio = *pem ? BIO_new_mem_buf(pem, -1) : NULL;
  k->key = *pem ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : EVP_EC_gen("P-256");
  BIO_free(bio);
  char group[32] = "";
  size_t len;
  bool p256 = k->key && EVP_PKEY_is_a(k->key, "EC") && EVP_PKEY_get_group_name(k->key, group, sizeof group, &len) == 1 &&
              strcmp(group, SN_X9_62_prime256v1) == 0;
  if (p256 && coordinate(k->key, OSSL_PKEY_PARAM_EC_PUB_X, k->x) && coordinate(k->key, OSSL_PKEY_PARAM_EC_PUB_Y, k->y))
    return k;
  jws_key_free(k);
  ERR_clear_error();
  err_set(err, ERR_INVALID, "the account key is not a P-256 key");
  return NULL;
}

void jws_key_free(struct jws_key *k) {
  if (k)
    EVP_PKEY_free(k->key);
  free(k);
}

static int write_pem(const struct jws_key *k, bool traditional, struct buf *pem, struct err *err) {
  BIO *bio = BIO_new(BIO_s_secmem());
  char *text;
  bool ok = bio && (traditional ? PEM_write_bio_PrivateKey_traditional(bio, k->key, NULL, NULL, 0, NULL, NULL)
                                : PEM_write_bio_PKCS8PrivateKey(bio, k->key, NULL, NULL, 0, NULL, NULL)) == 1;
  long len = ok ? BIO_get_mem_data(bio, &text) : 0;
  ok = len > 0 && buf_add(pem, text, (size_t)len) == 0;
  BIO_free(bio);
  return ok ? 0 : err_set(err, ERR_INTERNAL, "failed to encode the account key");
}

int jws_key_pem(const struct jws_key *k, struct buf *pem, struct err *err) {
  return write_pem(k, false, pem, err);
}

int jws_key_traditional_pem(const struct jws_key *k, struct buf *pem, struct err *err) {
  return write_pem(k, true, pem, err);
}

/* ES256 (RFC 7518 section 3.4): both numbers, each of 32 bytes. */
static int sign(EVP_PKEY *key, const struct buf *data, uint8_t out[2 * COORDINATE]) {
  EVP_MD_CTX *ctx = EVP_MD_CTX_new();
  uint8_t der[128];
  size_t len = sizeof der;
  bool ok = ctx && EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1 && EVP_DigestSign(ctx, der, &len, data->data, data->len) == 1;
  EVP_MD_CTX_free(ctx);
  const unsigned char *at = der;
  ECDSA_SIG *sig = ok ? d2i_ECDSA_SIG(NULL, &at, (long)len) : NULL;
  ok = sig && BN_bn2binpad(ECDSA_SIG_get0_r(sig), out, COORDINATE) == (int)COORDINATE &&
       BN_bn2binpad(ECDSA_SIG_get0_s(sig), out + COORDINATE, COORDINATE) == (int)COORDINATE;
  ECDSA_SIG_free(sig);
  ERR_clear_error();
  return ok ? 0 : -1;
}

static int sign_hmac(const struct buf *key, const struct buf *data, uint8_t out[32]) {
  unsigned len = 32;
  return HMAC(EVP_sha256(), key->data, (int)key->len, data->data, data->len, out, &len) && len == 32 ? 0 : -1;
}

/* Signs with the account's key, or with an HMAC key where one is given. head is taken. */
static json_t *sign_message(const struct jws_key *k, const struct buf *hmac_key, json_t *head, const char *payload, struct err *err) {
  char *text = head ? json_dumps(head, JSON_COMPACT) : NULL;
  json_decref(head);
  struct buf protected = BUF_INIT(65536), body = BUF_INIT((size_t)1 << 20), both = BUF_INIT((size_t)2 << 20), signature = BUF_INIT(256);
  uint8_t raw[2 * COORDINATE];
  if (text)
    jws_base64url(text, strlen(text), &protected);
  free(text);
  jws_base64url(payload, strlen(payload), &body);
  buf_printf(&both, "%s.%s", buf_str(&protected), buf_str(&body));
  json_t *signed_json = NULL;
  if (text && !buf_failed(&both) && (hmac_key ? sign_hmac(hmac_key, &both, raw) : sign(k->key, &both, raw)) == 0) {
    jws_base64url(raw, hmac_key ? 32 : sizeof raw, &signature);
    signed_json = json_pack("{s:s, s:s, s:s}", "protected", buf_str(&protected), "payload", buf_str(&body), "signature", buf_str(&signature));
  }
  buf_free(&protected);
  buf_free(&body);
  buf_free(&both);
  buf_free(&signature);
  if (!signed_json)
    err_set(err, ERR_INTERNAL, "failed to sign a request");
  return signed_json;
}

static json_t *public_key(const struct jws_key *k) {
  return json_pack("{s:s, s:s, s:s, s:s}", "crv", "P-256", "kty", "EC", "x", k->x, "y", k->y);
}

json_t *jws_sign(const struct jws_key *k, const char *url, const char *nonce, const char *kid, const char *payload, struct err *err) {
  json_t *head = json_pack("{s:s, s:s, s:s}", "alg", "ES256", "nonce", nonce, "url", url);
  json_object_set_new(head, kid ? "kid" : "jwk", kid ? json_string(kid) : public_key(k));
  return sign_message(k, NULL, head, payload, err);
}

/* Accepts padding, and the other alphabet of RFC 4648: some authorities show the key so. */
static int from_base64url(const char *text, struct buf *out) {
  struct buf padded = BUF_INIT(8192);
  for (; *text && *text != '='; text++)
    buf_add_byte(&padded, *text == '-' ? '+' : *text == '_' ? '/' : (uint8_t)*text);
  size_t missing = (4 - padded.len % 4) % 4;
  for (size_t i = 0; i < missing; i++)
    buf_add_byte(&padded, '=');
  uint8_t *bytes = xmalloc(padded.len + 1);
  int len = bytes && padded.len && missing < 3 && !buf_failed(&padded) ? EVP_DecodeBlock(bytes, padded.data, (int)padded.len) : -1;
  int rc = len > (int)missing ? buf_add(out, bytes, (size_t)len - missing) : -1;
  if (bytes)
    crypto_wipe(bytes, padded.len);
  free(bytes);
  buf_wipe(&padded);
  return rc;
}

json_t *jws_bind_account(const struct jws_key *k, const char *url, const char *id, const char *key, struct err *err) {
  struct buf hmac_key = BUF_INIT(8192);
  json_t *jwk = public_key(k), *binding = NULL;
  char *payload = jwk ? json_dumps(jwk, JSON_COMPACT) : NULL;
  if (from_base64url(key, &hmac_key) < 0)
    err_set(err, ERR_INVALID, "the secret in [acme] eab_hmac_key is not a base64url-encoded key");
  else if (!payload)
    err_set(err, ERR_MEMORY, "out of memory");
  else
    binding = sign_message(k, &hmac_key, json_pack("{s:s, s:s, s:s}", "alg", "HS256", "kid", id, "url", url), payload, err);
  buf_wipe(&hmac_key);
  free(payload);
  json_decref(jwk);
  return binding;
}

int jws_key_authorization(const struct jws_key *k, const char *token, struct buf *out) {
  char jwk[192]; /* RFC 7638: the members in this order, without spaces */
  uint8_t hash[32];
  int len = snprintf(jwk, sizeof jwk, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}", k->x, k->y);
  crypto_sha256(jwk, (size_t)len, hash);
  buf_printf(out, "%s.", token);
  jws_base64url(hash, sizeof hash, out);
  return buf_failed(out) ? -1 : 0;
}
