#include "orca-apiserver/git/push_rollbacks.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/records.h"

static bool has_rollback(const struct api_cache *cache, const char *part, int64_t since_ms) {
  AUTO_FREE char *project = xstrndup(part, strcspn(part, "/"));
  return manual_rollback_since(cache, project, since_ms);
}

const char *push_find_rollback(const struct api_cache *cache, const Model__GitState *state, int64_t since_ms) {
  for (size_t i = 0; state && i < state->n_services; i++)
    if (!names_contain(state->unchanged, state->n_unchanged, state->services[i]) && has_rollback(cache, state->services[i], since_ms))
      return state->services[i];
  return NULL;
}

int push_refuse_for_rollback(const char *part, struct err *err) {
  return err_set(err, ERR_CONFLICT,
                 "this deploy could undo a rollback in project %.*s: push a revert or a fix, review `orcactl drift`, then run `orcactl git deploy`",
                 (int)strcspn(part, "/"), part);
}

void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms) {
  for (size_t i = 0; i < state->n_deployed; i++) {
    Model__Pair *part = state->deployed[i];
    if (strcmp(PB_STR(part->value), PUSH_HASH_UNKNOWN) == 0 && has_rollback(cache, part->key, since_ms))
      api_set_text(&part->value, PUSH_HASH_BLOCKED);
  }
}

const char *push_find_blocked(const Model__GitState *state) {
  for (size_t i = 0; state && i < state->n_deployed; i++)
    if (strcmp(PB_STR(state->deployed[i]->value), PUSH_HASH_BLOCKED) == 0)
      return state->deployed[i]->key;
  return NULL;
}
