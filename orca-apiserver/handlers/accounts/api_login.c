/* Logins with a password, a passkey or a recovery code. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/login_ticket.h"
#include "orca-apiserver/accounts/passkeys.h"
#include "orca-apiserver/handlers/accounts/enrollment.h"
#include "orca-apiserver/rest/routes.h"

/* An unknown name stays out of the audit log, because it may be a misplaced password. */
static const Model__Token *named_user(struct user_request *u) {
  const Model__Token *user = user_find(u->cache, json_text(u->body, "name"), NULL);
  if (user)
    api_audit_target(u->request, api_token_only_project(user), "user %s", user->name);
  return user;
}

static int reject_until(struct user_request *u, int64_t wait_ms, struct err *err) {
  u->request->retry_after = (unsigned)((wait_ms + 999) / 1000);
  return err_set(err, ERR_BUSY, "too many failed logins: wait %u s, or use a passkey or recovery code", u->request->retry_after);
}

/* ---- password ---- */

static int prepare_password(struct user_request *u, struct err *err) {
  struct api *api = u->request->api;
  const Model__Token *user = named_user(u);
  bool known_device = user && user_knows_device(user, json_text(u->body, "device"));

  int64_t wait_ms =
      login_limit_admit(&api->throttle, json_text(u->body, "name"), u->request->from.key, known_device, loop_now(api->loop) / NS_PER_MS, &u->attempt);
  if (wait_ms)
    return reject_until(u, wait_ms, err);

  if (known_device)
    api_text_copy(u->account, sizeof u->account, user->name);
  u->task = allocated(json_pack("{s:s, s:s, s:s*}", "task", "verify-password", "password", json_text(u->body, "password"), "hash",
                                user ? user->user->password_hash : NULL));
  return 0;
}

/* The password may have changed while it was checked. */
static const Model__Token *find_by_password(struct user_request *u, struct err *err) {
  const Model__Token *user = named_user(u);
  const char *verified = json_text(u->checked, "hash");
  if (user && *verified && strcmp(PB_STR(user->user->password_hash), verified) == 0)
    return user;

  err_set(err, ERR_UNAUTHENTICATED, "wrong username or password");
  return NULL;
}

static int request_more(struct user_request *u, const char *status) {
  json_object_set_new(u->response, "status", json_string(status));
  return USER_UNCHANGED;
}

static int check_code(struct user_request *u, Model__Token *user, struct err *err) {
  const char *code = json_text(u->body, "code");
  if (!*code)
    return request_more(u, "code_required");

  int64_t wait_ms = totp_wait_ms(user->user, u->now_ms);
  if (wait_ms)
    return reject_until(u, wait_ms, err);

  AUTO(buf_wipe) struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open_internal(u->cache, &u->request->api->keyring, SECRETS_OF_USERS, user->name, &key, err) < 0 || key.len != TOTP_KEY_LEN)
    return err_set(err, ERR_UNAVAILABLE, "this master cannot decrypt your TOTP key: try again, or use a passkey or recovery code");

  return totp_use(user->user, key.data, code, u->now_ms, err) < 0 ? USER_FAILURE_COUNTED : USER_LOGGED_IN;
}

static int apply_password(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  switch (password_next_step(user->user)) {
  case PASSWORD_SUFFICES:
    return USER_LOGGED_IN;
  case PASSWORD_NEEDS_CODE:
    return check_code(u, user, err);
  case PASSWORD_NEEDS_TOTP_SETUP:
    if (!json_object_get(u->body, "totp_key"))
      return request_more(u, "totp_setup_required");
    return enroll_totp(u, user, txn, err) < 0 ? -1 : USER_LOGGED_IN;
  case PASSWORD_NEEDS_PASSKEY:
    break;
  }
  return err_set(err, ERR_DENIED, "your account requires a second factor: log in with your passkey or a recovery code");
}

void api_post_password_login(struct api_request *r) {
  static const struct body_field fields[] = {{"name", JSON_STRING, true},      {"password", JSON_STRING, true}, {"code", JSON_STRING, false},
                                             {"totp_key", JSON_STRING, false}, {"device", JSON_STRING, false},  {0}};
  static const struct user_request_ops ops = {fields, prepare_password, find_by_password, apply_password};
  user_request_start(r, &ops);
}

/* ---- passkey ---- */

void api_post_challenge(struct api_request *r) {
  struct err err;
  struct login_ticket ticket = {.issued_ms = api_now_ms(r->api)};
  const struct keyring_key *key = user_request_key(r->api, &err);
  if (!key || crypto_random_id(ticket.payload, 32, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  char text[LOGIN_TICKET_MAX];
  login_ticket_sign(key, LOGIN_TICKET_CHALLENGE, &ticket, text);
  api_audit_skip(r);
  api_reply_one(r, "challenge", text);
}

static const Model__Token *find_by_passkey(struct user_request *u, struct err *err) {
  const Model__Token *user = passkey_owner(u->cache, json_text(u->body, "id"));
  if (!user)
    err_set(err, ERR_UNAUTHENTICATED, "this passkey is not registered: log in another way, or ask an admin for an invitation");
  return user;
}

static json_t *public_key_of(const Model__Passkey *passkey) {
  AUTO_FREE char *text = xmalloc(CRYPTO_BASE64_LEN(passkey->public_key.len) + 1);
  crypto_base64(passkey->public_key.data, passkey->public_key.len, text);
  return json_string(text);
}

static int prepare_passkey(struct user_request *u, struct err *err) {
  const Model__Token *user = find_by_passkey(u, err);
  if (!user)
    return -1;

  /* The client controls the Host header, so the expected origin is the stored one. */
  const Model__Passkey *passkey = passkey_find(user->user, json_text(u->body, "id"));
  const struct passkey_ceremony expected = {"webauthn.get", passkey->origin, user_request_key(u->request->api, err), u->now_ms};
  if (!expected.key || passkey_check_client_data(&expected, json_text(u->body, "client_data"), &u->challenge_ms, err) < 0)
    return -1;

  api_text_copy(u->account, sizeof u->account, user->name);
  u->task = allocated(json_pack("{s:s, s:o, s:i, s:o}", "task", "verify-passkey", "hostname", passkey_hostname(passkey->origin), "algorithm",
                                passkey->algorithm, "public_key", public_key_of(passkey)));
  json_object_update_missing(u->task, u->body);
  return 0;
}

static int apply_passkey(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  (void)txn;
  Model__Passkey *passkey = passkey_find(user->user, json_text(u->body, "id"));
  AUTO_JSON json_t *current_key = public_key_of(passkey);
  if (!json_is_object(u->checked) || !json_equal(current_key, json_object_get(u->task, "public_key")))
    return err_set(err, ERR_UNAUTHENTICATED, "the passkey's signature is invalid, or the authenticator did not verify you: try again");

  if (passkey_use(user->user, passkey, u->challenge_ms, (uint32_t)json_int(u->checked, "sign_count"), u->now_ms, err) < 0)
    return -1;
  return USER_LOGGED_IN;
}

void api_post_passkey_login(struct api_request *r) {
  static const struct body_field fields[] = {{"id", JSON_STRING, true},
                                             {"client_data", JSON_STRING, true},
                                             {"authenticator_data", JSON_STRING, true},
                                             {"signature", JSON_STRING, true},
                                             {0}};
  static const struct user_request_ops ops = {fields, prepare_passkey, find_by_passkey, apply_passkey};
  user_request_start(r, &ops);
}

/* ---- recovery code ---- */

static int reject_recovery(struct err *err) {
  return err_set(err, ERR_UNAUTHENTICATED, "wrong username or recovery code: each code works only once");
}

static const Model__Token *find_for_recovery(struct user_request *u, struct err *err) {
  const Model__Token *user = named_user(u);
  if (!user)
    reject_recovery(err);
  return user;
}

static int apply_recovery(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  if (!recovery_code_use(user->user, json_text(u->body, "recovery_code")))
    return reject_recovery(err);

  api_service_event(u->request->api, txn, NULL, "user.recovered", api_token_only_project(user), "", "user %s logged in with a recovery code",
                    user->name);
  return USER_LOGGED_IN;
}

void api_post_recovery_login(struct api_request *r) {
  static const struct body_field fields[] = {{"name", JSON_STRING, true}, {"recovery_code", JSON_STRING, true}, {0}};
  static const struct user_request_ops ops = {fields, NULL, find_for_recovery, apply_recovery};
  user_request_start(r, &ops);
}
