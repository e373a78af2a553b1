/* /users: admins invite, change, reset and remove users. Only the response that creates an invitation contains its code. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/users.h"
#include "orca-apiserver/handlers/access/expires_field.h"
#include "orca-apiserver/handlers/access/token_json.h"
#include "orca-apiserver/handlers/accounts/body_fields.h"
#include "orca-apiserver/handlers/accounts/user_json.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/page_session.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define INVITATION_DEFAULT_DAYS 3
#define INVITATION_MAX_DAYS 30

struct change {
  json_t *body;
  Model__Token *user; /* as the last attempt wrote it */
  char invitation[INVITATION_LEN + 1];
};

static const Model__Token *caller(const struct api_request *r) {
  return api_auth_token(&r->api->cache, &r->who);
}

void api_get_users(struct api_request *r) {
  const Model__Token *admin = caller(r);
  struct api_records all = api_records(&r->api->cache, API_TOKENS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "users");
  for (const Model__Token *token; (token = api_next(&all));)
    if (token->user && api_token_sees(admin, token))
      user_json(r, token, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- shared by invite, update, reset and remove ---- */

static void change_free(void *arg) {
  struct change *c = arg;
  json_decref(c->body);
  pb_free(c->user);
  crypto_wipe(c, sizeof *c);
  free(c);
}

static void change_start(struct api_request *r, const struct body_field *fields, api_build_fn *build, api_answer_fn *respond) {
  struct err err;
  if (fields && body_fields_check(r->json, fields, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  struct change *c = xcalloc(1, sizeof *c);
  c->body = json_incref(r->json);
  api_write_start(r, build, respond, c, change_free);
}

/* Tokens that the user created for CI stay valid, but the user may have kept copies. */
static void write_remaining_tokens(struct api_write *w, const char *name, struct api_json *json) {
  const Model__Token *admin = caller(w->request);
  struct api_records all = api_records(&w->api->cache, API_TOKENS);
  api_json_array(json, "remaining_tokens");
  for (const Model__Token *token; (token = api_next(&all));) {
    bool is_valid = !token->user && !token->owner && (!token->expires_ms || token->expires_ms > api_now_ms(w->api));
    bool is_used_up = token->has_uses && !token->uses;
    if (is_valid && !is_used_up && strcmp(PB_STR(token->created_by), name) == 0 && api_token_sees(admin, token))
      api_json_str(json, NULL, token->name);
  }
  api_json_array_end(json);
}

static void respond_with_user(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  user_json(w->request, c->user, "user", &json);
  if (*c->invitation) {
    char url[PAGE_ORIGIN_MAX];
    page_public_url(w->api, url);
    api_json_str(&json, "invitation", c->invitation);
    api_json_str(&json, "url", url);
    write_remaining_tokens(w, c->user->name, &json);
  }
  api_reply_end(w->request);
}

/* Copies the user in the path to the change. Returns the stored record, or NULL. */
static const Model__Token *load_user(struct api_write *w, struct err *err) {
  struct change *c = w->ctx;
  const Model__Token *stored = user_find(&w->api->cache, w->request->param, NULL);
  if (!stored || !api_token_sees(caller(w->request), stored)) {
    err_set(err, ERR_NOT_FOUND, "user not found: %s", w->request->param);
    return NULL;
  }

  api_audit_target(w->request, api_token_only_project(stored), "user %s", stored->name);
  pb_free(c->user);
  c->user = (Model__Token *)(void *)pb_clone(&stored->base);
  return stored;
}

static void record_change(struct api_write *w, struct storec_txn *txn, const char *kind) {
  const struct change *c = w->ctx;
  writer_serialize_user_change(&w->api->writer, txn);

  char scope[API_TOKEN_SCOPE_MAX];
  api_token_scope_text(c->user, scope);
  api_service_event(w->api, txn, w->request, kind, api_token_only_project(c->user), "", "user %s: %s", c->user->name, scope);
}

static int read_permissions(struct api_write *w, struct err *err) {
  struct change *c = w->ctx;
  const char *role = json_text_or_null(c->body, "role");
  if (role && api_role_from_text(role) < API_ROLE_VIEWER)
    return err_set(err, ERR_INVALID, "role: must be admin, deployer or viewer");
  if (role) {
    free(c->user->role);
    c->user->role = xstrdup(role);
  }

  if (json_object_get(c->body, "require_second_factor"))
    PB_SET(c->user->user, require_second_factor, json_flag(c->body, "require_second_factor"));
  if (json_object_get(c->body, "projects"))
    token_read_projects(json_object_get(c->body, "projects"), c->user, &w->faults);
  if (w->faults.count)
    return -1;

  return user_check_manager(caller(w->request), c->user, err);
}

static int create_invitation(struct api_write *w, struct err *err) {
  struct change *c = w->ctx;
  int64_t now_ms = api_now_ms(w->api), expires_ms = now_ms + INVITATION_DEFAULT_DAYS * DAY_MS;
  if (json_object_get(c->body, "expires"))
    api_read_expires(w->request, json_object_get(c->body, "expires"), &w->faults, &expires_ms);
  if (w->faults.count)
    return -1;
  if (expires_ms > api_now_ms(w->api) + INVITATION_MAX_DAYS * DAY_MS)
    return err_set(err, ERR_INVALID, "expires: must be within %d days", INVITATION_MAX_DAYS);

  free(c->user->created_by);
  c->user->created_by = xstrdup(w->request->who.name);
  return invitation_create(c->user->user, expires_ms, c->invitation, err);
}

/* ---- invite ---- */

static int adopt_token(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  Model__Token token = *caller(w->request);
  if (w->request->who.is_user)
    return err_set(err, ERR_CONFLICT, "you are already logged in as user %s", w->request->who.name);
  if (token.declared || api_token_id_is_builtin(token.id))
    return err_set(err, ERR_CONFLICT, "token %s belongs to the cluster: invite yourself without --me, then run `orcactl login`", token.name);
  if (strcmp(token.role, c->user->role) != 0 || !api_token_sees(c->user, &token))
    return err_set(err, ERR_CONFLICT, "the user must have the same role and projects as token %s: see `orcactl whoami`", token.name);

  api_token_set_owner(&token, c->user);
  api_token_replace(&w->api->cache, &token, txn);
  return 0;
}

static int build_invite(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const char *name = json_text(c->body, "name");
  if (!masters_have_feature_level(cache, FEATURE_LEVEL_TEAMS))
    return err_set(err, ERR_CONFLICT, "a master's version does not support users: run `orcactl update`");
  if (user_check_name(cache, name, err) < 0)
    return -1;

  pb_free(c->user);
  c->user = pb_new(&model__token__descriptor);
  c->user->id = xstrdup(name);
  c->user->name = xstrdup(name);
  PB_SET(c->user, created_ms, api_now_ms(w->api));
  if (user_reset(c->user, err) < 0)
    return -1;
  if (read_permissions(w, err) < 0)
    return -1;

  api_audit_target(w->request, api_token_only_project(c->user), "user %s", name);
  if (api_token_check_new(cache, caller(w->request), c->user, c->user->created_ms, err) < 0)
    return -1;
  if (create_invitation(w, err) < 0)
    return -1;
  if (json_flag(c->body, "adopt_token") && adopt_token(w, txn, err) < 0)
    return -1;

  api_put(txn, API_TOKENS, name, 0, &c->user->base);
  record_change(w, txn, "user.invited");
  return 0;
}

void api_post_user(struct api_request *r) {
  static const struct body_field fields[] = {{"name", JSON_STRING, true},
                                             {"role", JSON_STRING, true},
                                             {"projects", JSON_ARRAY, false},
                                             {"require_second_factor", JSON_TRUE, false},
                                             {"expires", JSON_STRING, false},
                                             {"adopt_token", JSON_TRUE, false},
                                             {0}};
  change_start(r, fields, build_invite, respond_with_user);
}

/* ---- update ---- */

static int build_update(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__Token *old = load_user(w, err);
  if (!old || read_permissions(w, err) < 0)
    return -1;
  if (pb_equal(&old->base, &c->user->base))
    return 1;

  bool lifts_requirement = old->user->require_second_factor && !c->user->user->require_second_factor;
  if (lifts_requirement && !api_auth_is_cluster_admin(cache, &w->request->who))
    return err_set(err, ERR_DENIED, "only an admin of all projects can make the second factor optional");
  if (c->user->user->require_second_factor && old->user->password_hash && password_next_step(old->user) == PASSWORD_SUFFICES)
    user_end_sessions(c->user, api_now_ms(w->api));

  bool is_demoted = api_role_from_text(c->user->role) != API_ROLE_ADMIN || !api_token_sees(c->user, old);
  if (is_demoted && old == user_of(cache, &w->request->who))
    return err_set(err, ERR_CONFLICT, "you cannot reduce your own permissions: ask another admin");
  if (is_demoted)
    api_token_cancel_invitations(cache, old->name, txn);
  if (api_tokens_follow_owner(cache, c->user, txn, err) < 0)
    return -1;

  api_token_replace(cache, c->user, txn);
  record_change(w, txn, "user.updated");
  return 0;
}

void api_put_user(struct api_request *r) {
  static const struct body_field fields[] = {
      {"role", JSON_STRING, false}, {"projects", JSON_ARRAY, false}, {"require_second_factor", JSON_TRUE, false}, {0}};
  change_start(r, fields, build_update, respond_with_user);
}

/* ---- reset ---- */

static int build_reset(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__Token *old = load_user(w, err), *admin = caller(w->request);
  if (!old || user_check_manager(admin, old, err) < 0)
    return -1;
  if (admin == old)
    return err_set(err, ERR_CONFLICT, "you cannot reset the account of this session: change your credentials on your account page");

  if (user_reset(c->user, err) < 0 || create_invitation(w, err) < 0)
    return -1;
  if (api_tokens_delete_owned(cache, old, admin, txn, err) < 0)
    return -1;

  /* A user without credentials who renews their own link has not been compromised. */
  if (credentials_exist(old->user) || !api_token_is_owned_by(admin, old))
    api_token_cancel_invitations(cache, old->name, txn);
  secrets_delete_internal(SECRETS_OF_USERS, old->name, txn);
  api_token_replace(cache, c->user, txn);
  record_change(w, txn, "user.reset");
  return 0;
}

void api_post_user_reset(struct api_request *r) {
  static const struct body_field fields[] = {{"expires", JSON_STRING, false}, {0}};
  change_start(r, fields, build_reset, respond_with_user);
}

/* ---- remove ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  const Model__Token *user = load_user(w, err);
  if (!user)
    return -1;
  if (user == user_of(cache, &w->request->who))
    return err_set(err, ERR_CONFLICT, "you cannot remove your own account: ask another admin");
  if (api_token_delete(cache, user, txn, err) < 0)
    return -1;

  api_token_cancel_invitations(cache, user->name, txn);
  secrets_delete_internal(SECRETS_OF_USERS, user->name, txn);
  record_change(w, txn, "user.removed");
  return 0;
}

static void respond_removed(struct api_write *w) {
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "removed", w->request->param);
  write_remaining_tokens(w, w->request->param, &json);
  api_reply_end(w->request);
}

void api_delete_user(struct api_request *r) {
  change_start(r, NULL, build_removal, respond_removed);
}
