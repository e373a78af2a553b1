#include "orca-apiserver/access/auth.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec_units.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

struct api_principal api_principal_of_cluster(const char *name) {
  struct api_principal who = {.role = API_ROLE_ADMIN, .local = true};
  api_text_copy(who.name, sizeof who.name, name);
  return who;
}

struct api_principal api_principal_of_project(const char *name, enum api_role role, const char *project) {
  struct api_principal who = {.role = role, .local = *project != 0}; /* without a project it sees nothing */
  api_text_copy(who.name, sizeof who.name, name);
  api_text_copy(who.project, sizeof who.project, project);
  return who;
}

const char *api_principal_noun(const struct api_principal *who) {
  return who->is_user ? "user" : "token";
}

enum api_role api_role_from_text(const char *role) {
  for (enum api_role one = API_ROLE_NODE; one <= API_ROLE_ADMIN; one++)
    if (strcmp(role, api_role_text(one)) == 0)
      return one;
  return API_ROLE_NONE;
}

static bool api_role_allows(enum api_role role, enum api_permission permission) {
  switch (permission) {
  case API_PERM_OPEN:
    return true;
  case API_PERM_JOIN:
    return role == API_ROLE_NODE || role == API_ROLE_ADMIN;
  case API_PERM_METRICS:
  case API_PERM_VIEW:
  case API_PERM_ACCOUNT:
    return role >= API_ROLE_VIEWER;
  case API_PERM_OPERATE:
  case API_PERM_DEPLOY:
    return role >= API_ROLE_DEPLOYER;
  case API_PERM_ADMIN:
    return role == API_ROLE_ADMIN;
  case API_PERM_SIGNED:
  case API_PERM_LOGIN:
  case API_PERM_END:
    break;
  }
  return false;
}

const char *api_role_text(enum api_role role) {
  static const char *const texts[] = {"none", "node", "viewer", "deployer", "admin"};
  return texts[role];
}

enum api_role api_role_for(enum api_permission permission) {
  enum api_role role = API_ROLE_NONE;
  while (role < API_ROLE_ADMIN && !api_role_allows(role, permission))
    role++;
  return role;
}

bool api_auth_allows(const struct api_principal *who, enum api_permission permission) {
  return (permission == API_PERM_METRICS && who->local) || api_role_allows(who->role, permission);
}

static const char *bearer(const char *authorization) {
  if (!authorization || strncasecmp(authorization, "Bearer ", 7) != 0)
    return NULL;
  const char *token = authorization + 7;
  while (*token == ' ')
    token++;
  size_t len = strlen(token);
  return len && len <= API_TOKEN_MAX ? token : NULL;
}

/* FNV-1a. Collisions are harmless: only an admin chooses the input. */
static uint64_t add_text(uint64_t hash, const char *text) {
  do
    hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
  while (*text++);
  return hash;
}

static uint64_t scope_of(const Model__Token *t) {
  uint64_t hash = add_text(UINT64_C(0xcbf29ce484222325), PB_STR(t->role));
  for (size_t i = 0; i < t->n_projects; i++)
    hash = add_text(hash, t->projects[i]);
  return hash;
}

/* A personal token is valid only with its owner's current permissions. Single sign-on and earlier releases change owners without their tokens. */
static bool matches_owner(const struct api_cache *cache, const Model__Token *token) {
  if (!token->owner)
    return true;

  const Model__Token *owner = api_record(cache, API_TOKENS, token->owner, NULL);
  return owner && owner->created_ms <= token->created_ms && scope_of(owner) == scope_of(token);
}

bool api_auth_principal(const Model__Token *token, int64_t now_ms, struct api_principal *ret) {
  enum api_role role = api_role_from_text(PB_STR(token->role));
  if ((token->expires_ms && token->expires_ms <= now_ms) || role == API_ROLE_NONE || strlen(PB_STR(token->id)) >= sizeof ret->token_id)
    return false;
  ret->role = role;
  snprintf(ret->token_id, sizeof ret->token_id, "%s", PB_STR(token->id));
  api_text_copy(ret->name, sizeof ret->name, token->owner ? token->owner : PB_STR(token->name));
  ret->is_user = token->user || token->owner;
  memcpy(ret->hash, token->hash.data, sizeof ret->hash);
  ret->scope = scope_of(token);
  ret->declared = token->declared;
  return true;
}

bool api_auth_check(const struct api_cache *cache, const char *authorization, int64_t now_ms, struct api_principal *ret) {
  const char *token = bearer(authorization);
  if (!token)
    return false;
  uint8_t hash[32];
  crypto_sha256(token, strlen(token), hash);
  struct api_records all = api_records(cache, API_TOKENS);
  const Model__Token *found = NULL;
  /* Compares with all tokens, so that the time doesn't reveal a near match. */
  for (const Model__Token *t; (t = api_next(&all));)
    if (t->hash.len == sizeof hash && crypto_equal(t->hash.data, hash, sizeof hash))
      found = t;
  return found && matches_owner(cache, found) && api_auth_principal(found, now_ms, ret);
}

const Model__Token *api_auth_token(const struct api_cache *cache, const struct api_principal *who) {
  const Model__Token *token = api_record(cache, API_TOKENS, who->token_id, NULL);
  bool same = token && token->hash.len == 32 && memcmp(token->hash.data, who->hash, sizeof who->hash) == 0 && scope_of(token) == who->scope;
  return same && matches_owner(cache, token) && !session_has_ended(token, who->session) ? token : NULL;
}

const char *api_project_origin(const struct api_cache *cache, const char *project) {
  const Model__Preview *preview = spec_name_valid(project) ? api_record(cache, API_PREVIEWS, project, NULL) : NULL;
  return preview ? PB_STR(preview->from) : project;
}

bool api_auth_sees(const struct api_cache *cache, const struct api_principal *who, const char *project) {
  if (project_is_sandbox(project))
    return false;
  if (!who->token_id[0]) /* metrics on loopback, and the apiserver's own requests */
    return who->local && (!who->project[0] || strcmp(who->project, project) == 0 || strcmp(who->project, api_project_origin(cache, project)) == 0);
  const Model__Token *token = api_auth_token(cache, who);
  if (!token)
    return false;
  const char *origin = token->n_projects ? api_project_origin(cache, project) : project;
  for (size_t i = 0; i < token->n_projects; i++)
    if (strcmp(token->projects[i], project) == 0 || strcmp(token->projects[i], origin) == 0)
      return true;
  return token->n_projects == 0;
}

bool api_auth_is_limited(const struct api_cache *cache, const struct api_principal *who) {
  if (!who->token_id[0])
    return !who->local || who->project[0];
  const Model__Token *token = api_auth_token(cache, who);
  return !token || token->n_projects > 0;
}

bool api_auth_is_cluster_admin(const struct api_cache *cache, const struct api_principal *who) {
  return who->role == API_ROLE_ADMIN && !api_auth_is_limited(cache, who);
}

bool api_auth_renew(const struct api_cache *cache, int64_t now_ms, struct api_principal *who) {
  if (!who->token_id[0])
    return true;
  const Model__Token *token = api_record(cache, API_TOKENS, who->token_id, NULL);
  return token && token->hash.len == 32 && memcmp(token->hash.data, who->hash, sizeof who->hash) == 0 && !session_has_ended(token, who->session) &&
         matches_owner(cache, token) && api_auth_principal(token, now_ms, who);
}

bool api_auth_is_known(const struct api_cache *cache, const struct api_principal *who, int64_t now_ms) {
  const Model__Token *token = api_auth_token(cache, who);
  return !who->token_id[0] || (token && (!token->expires_ms || token->expires_ms > now_ms));
}
