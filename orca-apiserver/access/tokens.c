#include "orca-apiserver/access/tokens.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/state/records.h"

#define PREFIX "orca_"
#define LETTERS 52 /* of 5 bits: 260 */

int api_token_make_text(char out[API_TOKEN_TEXT_MAX], struct err *err) {
  memcpy(out, PREFIX, sizeof PREFIX);
  return crypto_random_id(out + sizeof PREFIX - 1, LETTERS, err);
}

static bool has_root_access(const Model__Token *t) {
  return api_role_from_text(PB_STR(t->role)) == API_ROLE_ADMIN && t->n_projects == 0 && !t->expires_ms;
}

static bool api_token_is_root(const Model__Token *t) {
  return has_root_access(t) && !t->user && t->hash.len == 32;
}

bool api_token_id_is_builtin(const char *id) {
  return strcmp(id, FIRST_TOKEN_ID) == 0 || strcmp(id, RESTORED_TOKEN_ID) == 0;
}

const char *api_token_only_project(const Model__Token *t) {
  return t->n_projects == 1 ? t->projects[0] : "";
}

void api_token_scope_text(const Model__Token *t, char out[API_TOKEN_SCOPE_MAX]) {
  if (api_role_from_text(t->role) == API_ROLE_NODE) {
    snprintf(out, API_TOKEN_SCOPE_MAX, "join token");
    return;
  }
  size_t used = (size_t)snprintf(out, API_TOKEN_SCOPE_MAX, "%s for %s", t->role, t->n_projects ? "" : "all projects");
  for (size_t i = 0; i < t->n_projects && used < API_TOKEN_SCOPE_MAX - 20; i++)
    used += (size_t)snprintf(out + used, API_TOKEN_SCOPE_MAX - used, "%s%s", i ? ", " : "", t->projects[i]);
}

static void put_by_id(const struct api_cache *cache, const char *id, const ProtobufCMessage *record, struct storec_txn *txn) {
  uint64_t mod;
  api_record(cache, API_TOKENS, id, &mod);
  api_put(txn, API_TOKENS, id, mod, record);
}

void api_token_replace(const struct api_cache *cache, const Model__Token *token, struct storec_txn *txn) {
  put_by_id(cache, token->id, &token->base, txn);
}

bool api_token_sees(const Model__Token *who, const Model__Token *other) {
  if (!who)
    return false;
  if (!who->n_projects)
    return true;
  for (size_t i = 0; i < other->n_projects; i++)
    if (!names_contain(who->projects, who->n_projects, other->projects[i]))
      return false;
  return other->n_projects > 0;
}

const Model__Token *api_token_by_name(const struct api_cache *cache, const char *name, uint64_t *mod) {
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));)
    if (strcmp(PB_STR(token->name), name) == 0) {
      *mod = all.mod;
      return token;
    }
  *mod = 0;
  return NULL;
}

static bool name_in_use(const struct api_cache *cache, const char *name) {
  uint64_t mod;
  return api_token_by_name(cache, name, &mod) || api_record(cache, API_TOKENS, name, NULL);
}

bool api_token_is_over(const Model__Token *t, int64_t now_ms) {
  return t->expires_ms && !t->declared && t->expires_ms + API_TOKEN_KEPT_MS < now_ms;
}

void api_tokens_drop_expired(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn) {
  size_t dropped = 0;
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; dropped < 50 && (token = api_next(&all));) {
    if (!api_token_is_over(token, now_ms))
      continue;
    storec_delete(txn, all.key);
    dropped++;
  }
}

static bool is_full(const struct api_cache *cache, int64_t now_ms) {
  size_t left = 0;
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));)
    left += !api_token_is_over(token, now_ms);
  return left >= API_TOKENS_MAX;
}

int api_token_check_new(const struct api_cache *cache, const Model__Token *by, const Model__Token *new, int64_t now_ms, struct err *err) {
  if (!by)
    return err_set(err, ERR_UNAUTHENTICATED, "the token used for this request was deleted");
  if (!api_token_sees(by, new))
    return err_set(err, ERR_DENIED,
                   "a token cannot have more access than its creator: %s is limited to some projects, so set `projects` to a subset of them",
                   PB_STR(by->name));
  if (by->expires_ms && (!new->expires_ms || new->expires_ms > by->expires_ms))
    return err_set(err, ERR_DENIED, "a token cannot have more access than its creator: %s expires, so set `expires` to an earlier time",
                   PB_STR(by->name));
  if (new->expires_ms &&new->expires_ms <= now_ms)
    return err_set(err, ERR_INVALID, "expires: this time is in the past");
  const Model__Token *same = api_record(cache, API_TOKENS, new->name, NULL);
  if (same && same->user)
    return err_set(err, ERR_CONFLICT, "a user named %s already exists: choose another name for the token", new->name);
  if (name_in_use(cache, new->name))
    return err_set(err, ERR_CONFLICT, "a token named %s already exists", new->name);
  if (is_full(cache, now_ms))
    return err_set(err, ERR_CONFLICT, "there are already %d tokens: delete unused ones", API_TOKENS_MAX);
  return 0;
}

/* Finds a root token that `goes` doesn't select; its key in *ret. */
static const struct api_smap_entry *other_root(const struct api_cache *cache, bool (*goes)(const void *arg, const Model__Token *token),
                                               const void *arg) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_TOKENS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Token *t = API_MSG(&all[i], Model__Token);
    if (api_token_is_root(t) && !goes(arg, t))
      return &all[i];
  }
  return NULL;
}

static bool is_same_token(const void *arg, const Model__Token *token) {
  return arg == token;
}

/* Call it before `token` loses its access, along with the other tokens that `goes` selects. */
static int require_other_root(const struct api_cache *cache, const Model__Token *token, bool (*goes)(const void *arg, const Model__Token *token),
                              const void *arg, struct storec_txn *txn, struct err *err) {
  if (!api_token_is_root(token))
    return 0;

  const struct api_smap_entry *other = other_root(cache, goes, arg);
  if (!other)
    return err_set(err, ERR_CONFLICT, "%s is the last admin token for all projects that does not expire: create another one first",
                   PB_STR(token->name));

  storec_if_mod_revision(txn, other->key, ((const struct api_object *)other->value)->mod);
  return 0;
}

int api_token_delete(const struct api_cache *cache, const Model__Token *token, struct storec_txn *txn, struct err *err) {
  if (token->declared)
    return err_set(err, ERR_CONFLICT, "%s is declared in cluster.toml: remove its [[token]] there and deploy", PB_STR(token->name));
  if (require_other_root(cache, token, is_same_token, token, txn, err) < 0)
    return -1;

  put_by_id(cache, token->id, NULL, txn);
  return api_tokens_delete_owned(cache, token, NULL, txn, err);
}

void api_token_cancel_invitations(const struct api_cache *cache, const char *creator, struct storec_txn *txn) {
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));) {
    if (!token->user || !token->user->invitation_expires_ms || strcmp(PB_STR(token->created_by), creator) != 0 || strcmp(token->name, creator) == 0)
      continue;

    Model__Token updated = *token;
    Model__User user = *token->user;
    PB_SET(&user, invitation_expires_ms, 0);
    updated.user = &user;
    api_token_replace(cache, &updated, txn);
  }
}

/* ---- personal tokens ---- */

bool api_token_is_owned_by(const Model__Token *token, const Model__Token *owner) {
  return token->owner && strcmp(token->owner, owner->id) == 0 && owner->created_ms <= token->created_ms;
}

void api_token_set_owner(Model__Token *token, const Model__Token *owner) {
  token->owner = owner->id;
  token->role = owner->role;
  token->projects = owner->projects;
  token->n_projects = owner->n_projects;
  PB_SET(token, expires_ms, owner->expires_ms);

  /* An older token would count as that of an earlier user with the same name. */
  if (token->created_ms < owner->created_ms)
    PB_SET(token, created_ms, owner->created_ms);
}

struct owned_tokens {
  const Model__Token *owner, *except;
};

static bool is_owned(const void *arg, const Model__Token *token) {
  const struct owned_tokens *owned = arg;
  return token != owned->except && api_token_is_owned_by(token, owned->owner);
}

int api_tokens_delete_owned(const struct api_cache *cache, const Model__Token *owner, const Model__Token *except, struct storec_txn *txn,
                            struct err *err) {
  const struct owned_tokens owned = {owner, except};
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));) {
    if (!is_owned(&owned, token))
      continue;
    if (require_other_root(cache, token, is_owned, &owned, txn, err) < 0)
      return -1;

    storec_delete(txn, all.key);
  }
  return 0;
}

int api_tokens_follow_owner(const struct api_cache *cache, const Model__Token *owner, struct storec_txn *txn, struct err *err) {
  const struct owned_tokens owned = {owner, NULL};
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *token; (token = api_next(&all));) {
    if (!is_owned(&owned, token))
      continue;
    if (!has_root_access(owner) && require_other_root(cache, token, is_owned, &owned, txn, err) < 0)
      return -1;

    Model__Token updated = *token;
    api_token_set_owner(&updated, owner);
    api_token_replace(cache, &updated, txn);
  }
  return 0;
}

/* ---- [[token]] ---- */

static const Model__TokenDecl *decl_of(const Model__ClusterSpec *cluster, const char *name) {
  for (size_t i = 0; i < cluster->n_tokens; i++)
    if (strcmp(PB_STR(cluster->tokens[i]->name), name) == 0)
      return cluster->tokens[i];
  return NULL;
}

static bool matches_declaration(const Model__Token *t, const Model__TokenDecl *d) {
  if (t->hash.len != d->hash.len || memcmp(t->hash.data, d->hash.data, d->hash.len) != 0 || strcmp(PB_STR(t->role), PB_STR(d->role)) != 0 ||
      t->n_projects != d->n_projects)
    return false;
  for (size_t i = 0; i < d->n_projects; i++)
    if (strcmp(t->projects[i], d->projects[i]) != 0)
      return false;
  return true;
}

static int check_decl(const struct api_cache *cache, const Model__ClusterSpec *cluster, size_t at, struct err *err) {
  const Model__TokenDecl *d = cluster->tokens[at];
  const char *name = PB_STR(d->name);
  if (d->value)
    return err_set(err, ERR_INVALID, "cluster.token: send only the hash of %s, not its value; orcactl does this", name);
  if (d->hash.len != 32)
    return err_set(err, ERR_INVALID, "cluster.token: %s has no hash", name);
  if (!*name || strlen(name) > 63 || api_role_from_text(PB_STR(d->role)) == API_ROLE_NONE || d->n_projects > API_TOKEN_PROJECTS_MAX)
    return err_set(err, ERR_INVALID, "cluster.token: %.63s is not a valid token", name);
  for (size_t i = 0; i < at; i++) {
    if (strcmp(PB_STR(cluster->tokens[i]->name), name) == 0)
      return err_set(err, ERR_UNPROCESSABLE, "cluster.token: %s is declared twice", name);
    if (memcmp(cluster->tokens[i]->hash.data, d->hash.data, 32) == 0)
      return err_set(err, ERR_UNPROCESSABLE, "cluster.token: %s and %s have the same value", cluster->tokens[i]->name, name);
  }
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *t; (t = api_next(&all));) {
    if (t->declared)
      continue;
    if (t->user && strcmp(PB_STR(t->name), name) == 0)
      return err_set(err, ERR_UNPROCESSABLE, "cluster.token: a user named %s already exists: use another name", name);
    if (strcmp(PB_STR(t->name), name) == 0 || strcmp(PB_STR(t->id), name) == 0)
      return err_set(err, ERR_UNPROCESSABLE,
                     "cluster.token: a token named %s was already created with `orcactl token create`: delete it, or use another name", name);
    if (t->hash.len == 32 && memcmp(t->hash.data, d->hash.data, 32) == 0)
      return err_set(err, ERR_UNPROCESSABLE, "cluster.token: %s has the same value as token %s", name, PB_STR(t->name));
  }
  return 0;
}

static bool removed_by_declarations(const void *arg, const Model__Token *token) {
  const Model__TokenDecl *d = decl_of(arg, PB_STR(token->name));
  return token->declared && (!d || d->n_projects || api_role_from_text(PB_STR(d->role)) != API_ROLE_ADMIN);
}

static int check_root_stays(const struct api_cache *cache, const Model__ClusterSpec *cluster, struct storec_txn *txn, struct err *err) {
  static const void *const nobody = NULL;
  for (size_t i = 0; i < cluster->n_tokens; i++)
    if (!cluster->tokens[i]->n_projects && api_role_from_text(PB_STR(cluster->tokens[i]->role)) == API_ROLE_ADMIN)
      return 0;
  if (!other_root(cache, is_same_token, nobody))
    return 0; /* there is no root token now, and this change removes none */
  const struct api_smap_entry *other = other_root(cache, removed_by_declarations, cluster);
  if (!other)
    return err_set(err, ERR_UNPROCESSABLE, "cluster.token: this would delete the last admin token for all projects: create another one first");
  if (txn)
    storec_if_mod_revision(txn, other->key, ((const struct api_object *)other->value)->mod);
  return 0;
}

static void put_decl(const Model__TokenDecl *d, const Model__Token *old, uint64_t mod, const char *actor, int64_t now_ms, struct storec_txn *txn) {
  Model__Token token = MODEL__TOKEN__INIT;
  token.id = token.name = d->name;
  token.has_hash = 1;
  token.hash = d->hash;
  token.role = d->role;
  token.projects = d->projects;
  token.n_projects = d->n_projects;
  token.created_by = PB_BORROW(actor);
  PB_SET(&token, declared, 1);
  PB_SET(&token, created_ms, old ? old->created_ms : now_ms);
  if (old && old->last_used_ms)
    PB_SET(&token, last_used_ms, old->last_used_ms);
  token.ended_sessions = old ? old->ended_sessions : NULL;
  token.n_ended_sessions = old ? old->n_ended_sessions : 0;
  api_put(txn, API_TOKENS, d->name, mod, &token.base);
}

Model__ClusterSpec api_cluster_without_tokens(const Model__ClusterSpec *cluster) {
  Model__ClusterSpec without = *cluster;
  without.n_tokens = 0;
  without.tokens = NULL;
  without.n_sections = 0;
  without.sections = NULL;
  return without;
}

bool api_tokens_are_declared(const struct api_cache *cache, const Model__ClusterSpec *cluster) {
  size_t left = cluster->n_tokens;
  struct api_records all = api_records(cache, API_TOKENS);
  for (const Model__Token *t; (t = api_next(&all));) {
    const Model__TokenDecl *d = t->declared ? decl_of(cluster, PB_STR(t->name)) : NULL;
    if (t->declared && (!d || !matches_declaration(t, d)))
      return false;
    left -= d != NULL;
  }
  return left == 0;
}

int api_tokens_declare(const struct api_cache *cache, const Model__ClusterSpec *cluster, const char *actor, int64_t now_ms, struct storec_txn *txn,
                       struct err *err) {
  struct api_records all = api_records(cache, API_TOKENS);
  if (cluster->n_tokens > API_TOKENS_MAX / 2)
    return err_set(err, ERR_UNPROCESSABLE, "cluster.token: exceeds the limit of %d tokens", API_TOKENS_MAX / 2);
  for (size_t i = 0; i < cluster->n_tokens; i++)
    if (check_decl(cache, cluster, i, err) < 0)
      return -1;
  if (check_root_stays(cache, cluster, txn, err) < 0)
    return -1;
  for (const Model__Token *t; txn && (t = api_next(&all));) {
    if (!t->declared)
      continue;

    const Model__TokenDecl *declaration = decl_of(cluster, PB_STR(t->name));
    if (!declaration || !matches_declaration(t, declaration))
      api_token_cancel_invitations(cache, t->name, txn);
    if (!declaration)
      storec_delete(txn, all.key);
  }
  for (size_t i = 0; txn && i < cluster->n_tokens; i++) {
    uint64_t mod;
    const Model__Token *old = api_token_by_name(cache, cluster->tokens[i]->name, &mod);
    if (!old || !matches_declaration(old, cluster->tokens[i]))
      put_decl(cluster->tokens[i], old, mod, actor, now_ms, txn);
  }
  return 0;
}
