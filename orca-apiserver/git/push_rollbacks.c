#include "orca-apiserver/git/push_rollbacks.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/pairs.h"
#include "common/spec/spec_table.h"
#include "common/string_match.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/records.h"

static bool has_rollback(const struct api_cache *cache, const char *part, int64_t since_ms) {
  AUTO_FREE char *project = xstrndup(part, strcspn(part, "/"));
  const char *slash = strchr(part, '/');
  return slash && manual_rollback_since(cache, project, slash + 1, since_ms);
}

const char *push_find_rollback(const struct api_cache *cache, const Model__GitState *state, int64_t since_ms) {
  for (size_t i = 0; state && i < state->n_services; i++)
    if (!names_contain(state->unchanged, state->n_unchanged, state->services[i]) && has_rollback(cache, state->services[i], since_ms))
      return state->services[i];
  return NULL;
}

int push_refuse_for_rollback(const char *part, struct err *err) {
  return err_set(err, ERR_CONFLICT,
                 "this deploy could undo a rollback in project %.*s: push a change to %s, or review `orcactl drift` and run `orcactl git deploy`",
                 (int)strcspn(part, "/"), part, part);
}

void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms) {
  for (size_t i = 0; i < state->n_deployed; i++) {
    Model__Pair *part = state->deployed[i];
    bool is_changed = starts_with(PB_STR(part->value), PUSH_HASH_UNKNOWN) && !names_contain(state->unchanged, state->n_unchanged, part->key);
    if (!is_changed || !has_rollback(cache, part->key, since_ms))
      continue;

    AUTO_FREE char *block = xasprintf(PUSH_HASH_BLOCKED "%s", part->value + strlen(PUSH_HASH_UNKNOWN));
    api_set_text(&part->value, block);
  }
}

static bool changes_only_secrets(const Model__GitState *state, const json_t *hashes, const Model__Pair *part) {
  AUTO_FREE char *key = xasprintf(PUSH_SPEC_PREFIX "%s", part->key);
  const Model__Pair *spec = pairs_find(state->deployed, state->n_deployed, key);
  const char *stored = PB_STR(part->value), *stored_spec = spec ? PB_STR(spec->value) : stored;
  if (push_is_blocked(part) || starts_with(stored, PUSH_HASH_UNKNOWN))
    return false;

  return strcmp(stored, json_text(hashes, part->key)) != 0 && strcmp(stored_spec, push_spec_hash(hashes, part->key)) == 0;
}

void push_block_secret_changes(const struct api_cache *cache, Model__GitState *state, const json_t *hashes) {
  AUTO_JSON json_t *rolled_back = push_rolled_back(cache, state);

  json_each(id, rolled_back) {
    Model__Pair *part = (Model__Pair *)PB_BORROW(pairs_find(state->deployed, state->n_deployed, json_as_text(id)));
    if (!part || !changes_only_secrets(state, hashes, part) || !has_rollback(cache, part->key, 0))
      continue;

    AUTO_FREE char *block = push_placeholder(PUSH_HASH_BLOCKED, hashes, part);
    api_set_text(&part->value, block);
  }
}

void push_lift_blocks(Model__GitState *state, const json_t *hashes) {
  for (size_t i = 0; i < state->n_deployed; i++) {
    Model__Pair *part = state->deployed[i];
    if (!push_is_blocked(part))
      continue;

    AUTO_FREE char *block = push_placeholder(PUSH_HASH_BLOCKED, hashes, part);
    AUTO_FREE char *unknown = push_placeholder(PUSH_HASH_UNKNOWN, hashes, part);
    bool stays = strcmp(part->value, PUSH_HASH_BLOCKED) == 0 || strcmp(part->value, block) == 0;
    api_set_text(&part->value, stays ? block : unknown);
  }
}

bool push_project_is_blocked(const Model__GitState *state, const char *part) {
  size_t length = strcspn(part, "/");

  for (size_t i = 0; i < state->n_deployed; i++) {
    const Model__Pair *other = state->deployed[i];
    if (push_is_blocked(other) && strncmp(other->key, part, length) == 0 && other->key[length] == '/')
      return true;
  }
  return false;
}

static void keep_stored_hash(const Model__GitState *state, json_t *hashes, const char *key) {
  const Model__Pair *stored = pairs_find(state->deployed, state->n_deployed, key);
  if (stored)
    json_object_set_new(hashes, key, json_string(PB_STR(stored->value)));
  else
    json_object_del(hashes, key);
}

void push_keep_blocked_projects(Model__GitState *state, json_t *hashes) {
  const char *name;
  json_t *hash;
  json_object_foreach(hashes, name, hash) {
    if (push_project_is_blocked(state, name) && !pairs_find(state->deployed, state->n_deployed, name))
      spec_pairs_add(&state->base, "deployed", name, PUSH_HASH_UNKNOWN);
  }

  for (size_t i = 0; i < state->n_deployed; i++) {
    const Model__Pair *part = state->deployed[i];
    if (!push_project_is_blocked(state, part->key))
      continue;

    AUTO_FREE char *spec_key = xasprintf(PUSH_SPEC_PREFIX "%s", part->key);
    keep_stored_hash(state, hashes, part->key);
    keep_stored_hash(state, hashes, spec_key);
  }
}

const char *push_find_blocked(const Model__GitState *state) {
  for (size_t i = 0; state && i < state->n_deployed; i++)
    if (push_is_blocked(state->deployed[i]))
      return state->deployed[i]->key;
  return NULL;
}
