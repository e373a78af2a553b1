#include "orca-apiserver/accounts/passkeys.h"

#include <assert.h>
#include <sodium.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/login_ticket.h"
#include "orca-apiserver/state/records.h"

#define BYTES_MAX 1023 /* of a credential ID (WebAuthn, section 7.1), and ample for keys and client data */
#define LABEL_MAX 64

struct bytes {
  uint8_t data[BYTES_MAX];
  size_t len;
};

static bool decode(const char *text, struct bytes *ret) {
  return crypto_from_base64(text, strlen(text), ret->data, sizeof ret->data, &ret->len) == 0 && ret->len > 0;
}

static bool verify_challenge(const struct passkey_ceremony *expected, const char *encoded, struct login_ticket *ret) {
  char text[LOGIN_TICKET_MAX] = "";
  size_t len;
  if (sodium_base642bin((uint8_t *)text, sizeof text - 1, encoded, strlen(encoded), NULL, &len, NULL, sodium_base64_VARIANT_URLSAFE_NO_PADDING) < 0)
    return false;
  return strlen(text) == len && login_ticket_verify(expected->key, LOGIN_TICKET_CHALLENGE, text, expected->now_ms, ret);
}

int passkey_check_client_data(const struct passkey_ceremony *expected, const char *client_data, int64_t *ret_ms, struct err *err) {
  struct bytes text;
  if (!decode(client_data, &text))
    return err_set(err, ERR_INVALID, "client_data: must be at most %d bytes, encoded in base64", BYTES_MAX);

  AUTO_JSON json_t *data = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
  if (strcmp(json_text(data, "type"), expected->type) != 0)
    return err_set(err, ERR_INVALID, "client_data: must be a JSON object with the type %s", expected->type);
  if (strcmp(json_text(data, "origin"), expected->origin) != 0 || json_flag(data, "crossOrigin"))
    return err_set(err, ERR_DENIED, "the passkey was used on another origin: open %s directly", expected->origin);

  struct login_ticket challenge;
  if (!verify_challenge(expected, json_text(data, "challenge"), &challenge))
    return err_set(err, ERR_DENIED, "the passkey challenge is invalid or has expired: try again");

  *ret_ms = challenge.issued_ms;
  return 0;
}

json_t *passkey_hostname(const char *origin) {
  const char *host = strstr(origin, "://");
  assert(host);
  return json_stringn(host + 3, strcspn(host + 3, ":"));
}

Model__Passkey *passkey_find(const Model__User *user, const char *id) {
  struct bytes wanted;
  if (!decode(id, &wanted))
    return NULL;

  for (size_t i = 0; i < user->n_passkeys; i++)
    if (user->passkeys[i]->id.len == wanted.len && crypto_equal(user->passkeys[i]->id.data, wanted.data, wanted.len))
      return user->passkeys[i];
  return NULL;
}

const Model__Token *passkey_owner(const struct api_cache *cache, const char *id) {
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));)
    if (token->user && passkey_find(token->user, id))
      return token;
  return NULL;
}

void passkey_tag(const Model__Passkey *passkey, char out[PASSKEY_TAG_LEN + 1]) {
  uint8_t hash[32];
  crypto_sha256(passkey->id.data, passkey->id.len, hash);
  crypto_hex(hash, PASSKEY_TAG_LEN / 2, out);
}

int passkey_add(Model__User *user, const json_t *registration, const json_t *checked, const char *origin, int64_t now_ms, struct err *err) {
  const char *name = json_text(registration, "name");
  if (strlen(name) > LABEL_MAX)
    return err_set(err, ERR_INVALID, "name: must be at most %d bytes", LABEL_MAX);
  if (user->n_passkeys >= PASSKEYS_MAX)
    return err_set(err, ERR_CONFLICT, "you already have %d passkeys: remove one first", PASSKEYS_MAX);

  struct bytes id, key;
  if (!decode(json_text(checked, "id"), &id) || !decode(json_text(checked, "public_key"), &key))
    return err_set(err, ERR_INVALID, "the passkey was rejected: use an authenticator that verifies you with a PIN or biometrics");

  Model__Passkey *passkey = pb_new(&model__passkey__descriptor);
  PB_SET(passkey, id, credential_bytes(id.data, id.len));
  PB_SET(passkey, public_key, credential_bytes(key.data, key.len));
  PB_SET(passkey, algorithm, (int32_t)json_int(registration, "algorithm"));
  PB_SET(passkey, sign_count, (uint32_t)json_int(checked, "sign_count"));
  PB_SET(passkey, created_ms, now_ms);
  passkey->origin = xstrdup(origin);
  passkey->name = xstrdup(*name ? name : "Passkey");

  user->passkeys = allocated(reallocarray(user->passkeys, user->n_passkeys + 1, sizeof(Model__Passkey *)));
  user->passkeys[user->n_passkeys++] = passkey;
  return 0;
}

int passkey_remove(Model__User *user, const char *tag, struct err *err) {
  for (size_t i = 0; i < user->n_passkeys; i++) {
    char own[PASSKEY_TAG_LEN + 1];
    passkey_tag(user->passkeys[i], own);
    if (strcmp(own, tag) != 0)
      continue;

    pb_free(user->passkeys[i]);
    user->passkeys[i] = user->passkeys[--user->n_passkeys];
    return 0;
  }
  return err_set(err, ERR_NOT_FOUND, "passkey not found");
}

int passkey_use(Model__User *user, Model__Passkey *passkey, int64_t challenge_ms, uint32_t sign_count, int64_t now_ms, struct err *err) {
  if (credential_is_replayed(challenge_ms, user->challenge_ms, now_ms))
    return err_set(err, ERR_UNAUTHENTICATED, "this passkey response was already used: try again");

  /* Synced passkeys always report 0 (WebAuthn, section 6.1.1). */
  if (passkey->sign_count && sign_count <= passkey->sign_count)
    return err_set(err, ERR_UNAUTHENTICATED, "this passkey's counter did not increase, so it may be cloned: log in another way, and replace it");

  PB_SET(user, challenge_ms, challenge_ms);
  PB_SET(passkey, sign_count, sign_count);
  PB_SET(passkey, last_used_ms, now_ms);
  return 0;
}
