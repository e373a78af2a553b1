/* /account: users view and change their own credentials. */
#include "common/cleanup.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/passkeys.h"
#include "orca-apiserver/handlers/access/token_json.h"
#include "orca-apiserver/handlers/accounts/enrollment.h"
#include "orca-apiserver/handlers/accounts/user_json.h"
#include "orca-apiserver/rest/routes.h"

/* A stolen token or an unattended browser must not be enough to take over an account. */
static const Model__Token *editable_user(const struct api_request *r, struct err *err) {
  const Model__Token *token = api_auth_token(&r->api->cache, &r->who);
  if (token && token->user && user_login_is_recent(&r->who, api_now_ms(r->api)))
    return token;

  err_set(err, ERR_DENIED, "changing credentials requires a recent login: log in to the web UI with your passkey, password or recovery code");
  return NULL;
}

static const Model__Token *find(struct user_request *u, struct err *err) {
  return editable_user(u->request, err);
}

void api_get_account(struct api_request *r) {
  struct err ignored;
  const Model__Token *user = user_of(&r->api->cache, &r->who), *editable = editable_user(r, &ignored);
  struct api_json json = api_reply_json(r, 200);
  if (user && user->user)
    user_json(r, user, "user", &json);
  else
    api_json_null(&json, "user");

  api_json_bool(&json, "single_sign_on", user && user->account);
  api_json_bool(&json, "recent_login", editable != NULL);
  api_json_array(&json, "credential_ids");
  for (size_t i = 0; editable && i < editable->user->n_passkeys; i++)
    api_json_base64(&json, NULL, editable->user->passkeys[i]->id.data, editable->user->passkeys[i]->id.len);
  api_json_array_end(&json);

  struct api_records all = api_records(&r->api->cache, API_TOKENS);
  api_json_array(&json, "tokens");
  for (const Model__Token *token; user && (token = api_next(&all));)
    if (api_token_is_owned_by(token, user))
      token_json(r, token, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* A credential that is replaced or removed may have been stolen. The caller gets a new session. */
static int end_other_sessions(const struct user_request *u, Model__Token *user) {
  user_end_sessions(user, u->now_ms);
  return USER_LOGGED_IN;
}

static int finish_removal(const struct user_request *u, Model__Token *user, struct err *err) {
  return credentials_check_sufficient(user->user, err) < 0 ? -1 : end_other_sessions(u, user);
}

/* ---- authenticator app ---- */

static int set_totp(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  return enroll_totp(u, user, txn, err) < 0 ? -1 : end_other_sessions(u, user);
}

void api_put_account_totp(struct api_request *r) {
  static const struct body_field fields[] = {{"totp_key", JSON_STRING, true}, {"code", JSON_STRING, true}, {0}};
  static const struct user_request_ops ops = {fields, NULL, find, set_totp};
  user_request_start(r, &ops);
}

static int remove_totp(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  PB_SET(user->user, totp, false);
  secrets_delete_internal(SECRETS_OF_USERS, user->name, txn);
  return finish_removal(u, user, err);
}

void api_delete_account_totp(struct api_request *r) {
  static const struct user_request_ops ops = {NULL, NULL, find, remove_totp};
  user_request_start(r, &ops);
}

/* ---- password ---- */

static int set_password(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  (void)txn, (void)err;
  enroll_password(u, user);
  return end_other_sessions(u, user);
}

void api_put_account_password(struct api_request *r) {
  static const struct body_field fields[] = {{"password", JSON_STRING, true}, {0}};
  static const struct user_request_ops ops = {fields, enroll_prepare_password, find, set_password};
  user_request_start(r, &ops);
}

static int remove_password(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  free(TAKE(user->user->password_hash));
  return remove_totp(u, user, txn, err);
}

void api_delete_account_password(struct api_request *r) {
  static const struct user_request_ops ops = {NULL, NULL, find, remove_password};
  user_request_start(r, &ops);
}

/* ---- passkeys ---- */

static int add_passkey(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  (void)txn;
  return enroll_passkey(u, user, err) < 0 ? -1 : USER_CHANGED;
}

void api_post_account_passkey(struct api_request *r) {
  static const struct body_field fields[] = {{"passkey", JSON_OBJECT, true}, {0}};
  static const struct user_request_ops ops = {fields, enroll_prepare_passkey, find, add_passkey};
  user_request_start(r, &ops);
}

static int remove_passkey(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  (void)txn;
  return passkey_remove(user->user, u->request->param, err) < 0 ? -1 : finish_removal(u, user, err);
}

void api_delete_account_passkey(struct api_request *r) {
  static const struct user_request_ops ops = {NULL, NULL, find, remove_passkey};
  if (strspn(r->param, "0123456789abcdef") != PASSKEY_TAG_LEN || r->param[PASSKEY_TAG_LEN]) {
    api_fail_with(r, ERR_INVALID, "invalid passkey ID: use one from GET /api/v1/account");
    return;
  }

  user_request_start(r, &ops);
}

/* ---- recovery codes ---- */

static int renew_codes(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  (void)txn;
  return enroll_recovery_codes(u, user, err) < 0 ? -1 : end_other_sessions(u, user);
}

void api_post_account_recovery_codes(struct api_request *r) {
  static const struct user_request_ops ops = {NULL, NULL, find, renew_codes};
  user_request_start(r, &ops);
}
