#include "orca-apiserver/handlers/accounts/user_json.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/passkeys.h"
#include "orca-apiserver/rest/api.h"

static const char *state_of(const Model__User *user, int64_t now_ms) {
  if (credentials_exist(user))
    return "active";
  return now_ms < user->invitation_expires_ms ? "invited" : "expired";
}

static void passkey_json(const Model__Passkey *passkey, struct api_json *json) {
  char tag[PASSKEY_TAG_LEN + 1];
  passkey_tag(passkey, tag);

  api_json_object(json, NULL);
  api_json_str(json, "id", tag);
  api_json_str(json, "name", PB_STR(passkey->name));
  api_json_str(json, "origin", PB_STR(passkey->origin));
  api_json_time(json, "created", passkey->created_ms);
  api_json_time(json, "last_used", passkey->last_used_ms);
  api_json_object_end(json);
}

void user_json(const struct api_request *r, const Model__Token *user, const char *key, struct api_json *json) {
  const Model__User *account = user->user;
  api_json_object(json, key);
  api_json_str(json, "name", user->name);
  api_json_base64(json, "handle", account->handle.data, account->handle.len);
  api_json_str(json, "role", user->role);
  api_json_strings(json, "projects", user->projects, user->n_projects);
  api_json_str(json, "state", state_of(account, api_now_ms(r->api)));
  api_json_bool(json, "yours", r->who.is_user && strcmp(r->who.name, user->name) == 0);

  api_json_time(json, "created", user->created_ms);
  api_json_str(json, "invited_by", PB_STR(user->created_by));
  api_json_time(json, "invitation_expires", account->invitation_expires_ms);
  api_json_time(json, "last_login", account->last_login_ms);

  api_json_bool(json, "require_second_factor", account->require_second_factor);
  api_json_bool(json, "password", account->password_hash != NULL);
  api_json_bool(json, "totp", account->totp);
  api_json_u64(json, "recovery_codes", account->n_recovery_codes);
  api_json_array(json, "passkeys");
  for (size_t i = 0; i < account->n_passkeys; i++)
    passkey_json(account->passkeys[i], json);
  api_json_array_end(json);
  api_json_object_end(json);
}
