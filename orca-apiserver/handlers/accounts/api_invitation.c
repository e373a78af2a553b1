/* Inspects and accepts invitations. The code is in the body, so that no log contains it. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/handlers/accounts/enrollment.h"
#include "orca-apiserver/handlers/accounts/user_json.h"
#include "orca-apiserver/rest/routes.h"

static const Model__Token *invited_user(const struct api *api, const json_t *body, struct err *err) {
  const Model__Token *user = user_by_invitation(&api->cache, json_text(body, "invitation"), api_now_ms(api));
  if (!user)
    err_set(err, ERR_UNAUTHENTICATED, "this invitation was canceled, has expired or was already used: log in, or ask an admin for a new link");
  return user;
}

void api_post_invitation(struct api_request *r) {
  static const struct body_field fields[] = {{"invitation", JSON_STRING, true}, {0}};
  struct err err;
  const Model__Token *user = body_fields_check(r->json, fields, &err) < 0 ? NULL : invited_user(r->api, r->json, &err);
  if (!user) {
    api_fail(r, &err);
    return;
  }

  api_audit_skip(r);
  struct api_json json = api_reply_json(r, 200);
  user_json(r, user, "user", &json);
  api_reply_end(r);
}

static const Model__Token *find(struct user_request *u, struct err *err) {
  return invited_user(u->request->api, u->body, err);
}

static int prepare(struct user_request *u, struct err *err) {
  if (!find(u, err))
    return -1;

  bool has_passkey = json_object_get(u->body, "passkey"), has_password = json_object_get(u->body, "password");
  if (has_passkey == has_password)
    return err_set(err, ERR_INVALID, "specify either password or passkey");
  return has_passkey ? enroll_prepare_passkey(u, err) : enroll_prepare_password(u, err);
}

static int apply(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  if (json_object_get(u->body, "password"))
    enroll_password(u, user);
  else if (enroll_passkey(u, user, err) < 0)
    return -1;

  if (json_object_get(u->body, "totp_key") && enroll_totp(u, user, txn, err) < 0)
    return -1;
  if (credentials_check_sufficient(user->user, err) < 0)
    return -1;
  if (enroll_recovery_codes(u, user, err) < 0)
    return -1;

  invitation_clear(user->user);
  api_service_event(u->request->api, txn, NULL, "user.joined", api_token_only_project(user), "", "user %s accepted the invitation", user->name);
  return USER_LOGGED_IN;
}

void api_post_invitation_accept(struct api_request *r) {
  static const struct body_field fields[] = {{"invitation", JSON_STRING, true}, {"password", JSON_STRING, false}, {"totp_key", JSON_STRING, false},
                                             {"code", JSON_STRING, false},      {"passkey", JSON_OBJECT, false},  {0}};
  static const struct user_request_ops ops = {fields, prepare, find, apply};
  user_request_start(r, &ops);
}
