#include "orca-apiserver/accounts/users.h"

#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/state/records.h"

const Model__Token *user_find(const struct api_cache *cache, const char *name, uint64_t *mod) {
  const Model__Token *token = spec_name_valid(name) ? api_record(cache, API_TOKENS, name, mod) : NULL;
  return token && token->user ? token : NULL;
}

const Model__Token *user_by_invitation(const struct api_cache *cache, const char *code, int64_t now_ms) {
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));)
    if (token->user && invitation_matches(token->user, code, now_ms))
      return token;
  return NULL;
}

const Model__Token *user_of(const struct api_cache *cache, const struct api_principal *who) {
  const Model__Token *token = api_auth_token(cache, who);
  if (token && token->owner)
    token = api_record(cache, API_TOKENS, token->owner, NULL);
  return token && (token->user || token->account) ? token : NULL;
}

bool users_can_log_in(const struct api_cache *cache) {
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));)
    if (token->user && credentials_exist(token->user))
      return true;
  return false;
}

int user_check_name(const struct api_cache *cache, const char *name, struct err *err) {
  if (!spec_name_valid(name) || strlen(name) > USER_NAME_MAX)
    return err_set(err, ERR_INVALID, "name: must be 1 to %d lowercase letters, digits and hyphens", USER_NAME_MAX);
  if (api_token_id_is_builtin(name))
    return err_set(err, ERR_CONFLICT, "the name %s is reserved: choose another", name);

  const Model__Token *existing = user_find(cache, name, NULL);
  if (existing && credentials_exist(existing->user))
    return err_set(err, ERR_CONFLICT, "user %s already exists: choose another name", name);
  if (existing)
    return err_set(err, ERR_CONFLICT, "user %s already exists: to get a new invitation link, run `orcactl user reset %s`", name, name);

  uint64_t mod;
  if (api_token_by_name(cache, name, &mod))
    return err_set(err, ERR_CONFLICT, "a token named %s already exists: choose another name for the user", name);
  return 0;
}

int user_check_manager(const Model__Token *admin, const Model__Token *user, struct err *err) {
  if (!api_token_sees(admin, user))
    return err_set(err, ERR_DENIED, "a user cannot have more access than you: limit the user to some of your projects");
  if (admin->expires_ms)
    return err_set(err, ERR_DENIED, "your access expires, but a user's does not: use an admin account or token without an expiration");
  return 0;
}

int user_reset(Model__Token *user, struct err *err) {
  uint8_t hash[32], handle[16];
  if (crypto_random(hash, sizeof hash, err) < 0 || crypto_random(handle, sizeof handle, err) < 0)
    return -1;

  free(user->hash.data);
  PB_SET(user, hash, credential_bytes(hash, sizeof hash));
  user->n_ended_sessions = 0;

  /* With the same handle, an authenticator replaces the user's obsolete passkey. */
  AUTO_PB Model__User *old = user->user;
  user->user = pb_new(&model__user__descriptor);
  PB_SET(user->user, handle, old ? credential_bytes(old->handle.data, old->handle.len) : credential_bytes(handle, sizeof handle));
  PB_SET(user->user, require_second_factor, old && old->require_second_factor);
  return 0;
}

/* A full list of ended sessions also covers all earlier ones. Unlike a new hash, this lets the user's running operations continue. */
void user_end_sessions(Model__Token *user, int64_t now_ms) {
  int64_t latest = MAX(now_ms, user->user->last_login_ms) + SESSION_MS;
  if (user->n_ended_sessions)
    latest = MAX(latest, user->ended_sessions[user->n_ended_sessions - 1] + 1);

  free(user->ended_sessions);
  user->ended_sessions = xcalloc(SESSIONS_ENDED_MAX, sizeof *user->ended_sessions);
  user->n_ended_sessions = SESSIONS_ENDED_MAX;
  for (size_t i = 0; i < SESSIONS_ENDED_MAX; i++)
    user->ended_sessions[i] = latest;
}

int64_t user_record_login(Model__Token *user, int64_t now_ms) {
  PB_SET(user->user, last_login_ms, MAX(now_ms, user->user->last_login_ms));

  if (session_has_ended(user, now_ms + SESSION_MS))
    return user->ended_sessions[user->n_ended_sessions - 1] + 1;
  return now_ms + SESSION_MS;
}

bool user_login_is_recent(const struct api_principal *who, int64_t now_ms) {
  return who->session - SESSION_MS > now_ms - USER_RECENT_LOGIN_MS;
}

void user_device_token(const Model__Token *user, char out[USER_DEVICE_TOKEN_LEN + 1]) {
  static const char purpose[] = "orca device token";
  uint8_t mac[32];
  crypto_hmac_sha256(user->hash.data, user->hash.len, purpose, sizeof purpose, mac);
  crypto_hex(mac, sizeof mac, out);
}

bool user_knows_device(const Model__Token *user, const char *device_token) {
  char expected[USER_DEVICE_TOKEN_LEN + 1];
  user_device_token(user, expected);
  return strlen(device_token) == USER_DEVICE_TOKEN_LEN && crypto_equal(device_token, expected, USER_DEVICE_TOKEN_LEN);
}
