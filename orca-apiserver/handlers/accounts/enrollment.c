#include "orca-apiserver/handlers/accounts/enrollment.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/passkeys.h"

int enroll_prepare_password(struct user_request *u, struct err *err) {
  const char *password = json_text(u->body, "password");
  if (password_check_new(password, err) < 0)
    return -1;

  u->task = allocated(json_pack("{s:s, s:s}", "task", "hash-password", "password", password));
  return 0;
}

void enroll_password(const struct user_request *u, Model__Token *user) {
  free(user->user->password_hash);
  user->user->password_hash = xstrdup(json_text(u->checked, "hash"));
  PB_SET(user->user, code_failures, 0);
}

int enroll_prepare_passkey(struct user_request *u, struct err *err) {
  static const struct body_field fields[] = {{"name", JSON_STRING, false},
                                             {"algorithm", JSON_INTEGER, true},
                                             {"client_data", JSON_STRING, true},
                                             {"authenticator_data", JSON_STRING, true},
                                             {0}};
  json_t *passkey = json_object_get(u->body, "passkey");
  if (body_fields_check(passkey, fields, err) < 0)
    return err_context(err, "passkey");

  const struct passkey_ceremony expected = {"webauthn.create", u->origin, user_request_key(u->request->api, err), u->now_ms};
  if (!expected.key || passkey_check_client_data(&expected, json_text(passkey, "client_data"), &u->challenge_ms, err) < 0)
    return -1;

  u->task = allocated(json_pack("{s:s, s:o, s:I, s:s}", "task", "register-passkey", "hostname", passkey_hostname(u->origin), "algorithm",
                                json_int(passkey, "algorithm"), "authenticator_data", json_text(passkey, "authenticator_data")));
  return 0;
}

int enroll_passkey(const struct user_request *u, Model__Token *user, struct err *err) {
  if (passkey_owner(u->cache, json_text(u->checked, "id")))
    return err_set(err, ERR_CONFLICT, "this passkey is already registered");
  return passkey_add(user->user, json_object_get(u->body, "passkey"), u->checked, u->origin, u->now_ms, err);
}

int enroll_totp(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  if (!user->user->password_hash)
    return err_set(err, ERR_CONFLICT, "an authenticator app is used with a password: set a password first");

  uint8_t key[TOTP_KEY_LEN];
  if (!totp_parse_key(json_text(u->body, "totp_key"), key))
    return err_set(err, ERR_INVALID, "totp_key: must be 32 uppercase base32 characters");

  PB_SET(user->user, totp, true);
  PB_SET(user->user, totp_step, 0);
  int rc = totp_use(user->user, key, json_text(u->body, "code"), u->now_ms, err);
  if (rc == 0)
    rc = user_request_store_totp_key(u, user->name, &(struct buf){.data = key, .len = sizeof key}, txn, err);

  crypto_wipe(key, sizeof key);
  return rc;
}

int enroll_recovery_codes(struct user_request *u, Model__Token *user, struct err *err) {
  json_t *codes = recovery_codes_renew(user->user, err);
  if (!codes)
    return -1;

  json_object_set_new(u->response, "recovery_codes", codes);
  return 0;
}
