#include "orca-apiserver/access/session.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

#define HASH_LEN 32
#define MAC_LEN (2 * HASH_LEN) /* in hex */

/* They separate these codes from each other, and from everything else that is computed with the master key. */
#define PURPOSE_LEN 29
static const char of_session[PURPOSE_LEN] = "orca session of the web page", of_link[PURPOSE_LEN] = "orca link to the web page";

static void sign(const char *purpose, const struct keyring_key *key, const Model__Token *token, int64_t expires_ms, char out[MAC_LEN + 1]) {
  uint8_t data[PURPOSE_LEN + HASH_LEN + sizeof expires_ms], code[HASH_LEN];
  memcpy(data, purpose, PURPOSE_LEN);
  memcpy(data + PURPOSE_LEN, token->hash.data, HASH_LEN);
  for (size_t i = 0; i < sizeof expires_ms; i++)
    data[PURPOSE_LEN + HASH_LEN + i] = (uint8_t)((uint64_t)expires_ms >> (8 * i));
  crypto_hmac_sha256(key->key, sizeof key->key, data, sizeof data, code);
  crypto_hex(code, sizeof code, out);
}

bool session_has_ended(const Model__Token *token, int64_t expires_ms) {
  for (size_t i = 0; i < token->n_ended_sessions; i++)
    if (token->ended_sessions[i] == expires_ms)
      return true;
  return expires_ms && token->n_ended_sessions >= SESSIONS_ENDED_MAX && expires_ms < token->ended_sessions[0];
}

size_t session_end(const Model__Token *token, int64_t expires_ms, int64_t out[SESSIONS_ENDED_MAX]) {
  size_t count = token->n_ended_sessions < SESSIONS_ENDED_MAX ? token->n_ended_sessions : SESSIONS_ENDED_MAX - 1, at = count;
  for (size_t i = 0; i < count; i++)
    out[i] = token->ended_sessions[token->n_ended_sessions - count + i];
  for (; at && out[at - 1] > expires_ms; at--)
    out[at] = out[at - 1];
  out[at] = expires_ms;
  return count + 1;
}

static int make(const char *purpose, const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, int64_t expires_ms,
                char out[SESSION_TEXT_MAX], struct err *err) {
  const Model__Token *token = api_auth_token(cache, who);
  if (!token)
    return err_set(err, ERR_UNAUTHENTICATED, "a token is required");
  const struct keyring_key *key = keyring_current(ring, secrets_current_key(cache, NULL), err);
  if (!key)
    return -1;
  if (token->n_ended_sessions >= SESSIONS_ENDED_MAX && expires_ms < token->ended_sessions[0]) /* by a master whose clock is ahead */
    expires_ms = token->ended_sessions[0];
  while (session_has_ended(token, expires_ms))
    expires_ms++;
  char code[MAC_LEN + 1];
  sign(purpose, key, token, expires_ms, code);
  snprintf(out, SESSION_TEXT_MAX, "%" PRId64 ".%s", expires_ms, code);
  return 0;
}

int session_make(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, int64_t expires_ms,
                 char out[SESSION_TEXT_MAX], struct err *err) {
  return make(of_session, cache, ring, who, expires_ms, out, err);
}

int session_link_make(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, int64_t now_ms,
                      char out[SESSION_TEXT_MAX], struct err *err) {
  return make(of_link, cache, ring, who, now_ms + SESSION_MS, out, err);
}

static const Model__Token *find_token(const char *purpose, const struct api_cache *cache, const struct keyring_key *key, int64_t expires_ms,
                                      const char *code) {
  struct api_records all = api_records(cache, API_TOKENS);
  const Model__Token *found = NULL;
  for (const Model__Token *token; (token = api_next(&all));) {
    char expected[MAC_LEN + 1];
    if (token->hash.len != HASH_LEN)
      continue;
    sign(purpose, key, token, expires_ms, expected);
    if (crypto_equal(expected, code, MAC_LEN))
      found = token;
  }
  return found;
}

static bool check(const char *purpose, const struct api_cache *cache, const struct keyring *ring, const char *text, size_t len, int64_t now_ms,
                  struct api_principal *ret) {
  char copy[SESSION_TEXT_MAX], *code;
  if (len >= sizeof copy)
    return false;
  memcpy(copy, text, len);
  copy[len] = 0;
  int64_t expires_ms = strtoll(copy, &code, 10);
  if (*code != '.' || strlen(code + 1) != MAC_LEN || expires_ms <= now_ms)
    return false;
  struct err err; /* without the key no session is valid */
  const struct keyring_key *key = keyring_current(ring, secrets_current_key(cache, NULL), &err);
  const Model__Token *token = key ? find_token(purpose, cache, key, expires_ms, code + 1) : NULL;
  if (!token || session_has_ended(token, expires_ms) || !api_auth_principal(token, now_ms, ret))
    return false;
  ret->session = expires_ms;
  return true;
}

bool session_check(const struct api_cache *cache, const struct keyring *ring, const char *text, size_t len, int64_t now_ms,
                   struct api_principal *ret) {
  return check(of_session, cache, ring, text, len, now_ms, ret);
}

bool session_link_check(const struct api_cache *cache, const struct keyring *ring, const char *text, int64_t now_ms, struct api_principal *ret) {
  return strtoll(text, NULL, 10) > now_ms + SESSION_MS - SESSION_LINK_MS && check(of_link, cache, ring, text, strlen(text), now_ms, ret);
}

const char *session_cookie(const char *header, const char *name, size_t *len) {
  size_t name_len = strlen(name);
  for (const char *at = header; at && *at; at += strcspn(at, ";"), at += strspn(at, "; "))
    if (strncmp(at, name, name_len) == 0 && at[name_len] == '=') {
      *len = strcspn(at + name_len + 1, "; ");
      return at + name_len + 1;
    }
  return NULL;
}
