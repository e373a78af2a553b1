#include "orca-apiserver/git/push_rollbacks.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/records.h"

static bool has_manual_rollback(const struct api_cache *cache, const char *project, int64_t since_ms) {
  struct api_records deploys = api_records(cache, API_DEPLOYS);

  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));) {
    if (deploy->started_ms <= since_ms || strcmp(PB_STR(deploy->kind), "rollback") != 0 || strcmp(PB_STR(deploy->by), DEPLOY_AUTOMATIC_ACTOR) == 0)
      continue;

    for (size_t i = 0; i < deploy->n_services; i++)
      if (strcmp(PB_STR(deploy->services[i]->project), project) == 0)
        return true;
  }
  return false;
}

const char *push_find_rollback(const struct api_cache *cache, const json_t *body, int64_t since_ms) {
  static const char *const lists[] = {"services", "jobs"};

  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    json_each(spec, json_object_get(body, lists[i])) {
      if (has_manual_rollback(cache, json_text(spec, "project"), since_ms))
        return json_text(spec, "project");
    }
  return NULL;
}

void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms) {
  for (size_t i = 0; i < state->n_deployed; i++) {
    Model__Pair *part = state->deployed[i];
    if (strcmp(PB_STR(part->value), PUSH_HASH_UNKNOWN) != 0)
      continue;

    AUTO_FREE char *project = xstrndup(part->key, strcspn(part->key, "/"));
    if (has_manual_rollback(cache, project, since_ms))
      api_set_text(&part->value, PUSH_HASH_BLOCKED);
  }
}

const char *push_find_blocked(const Model__GitState *state) {
  for (size_t i = 0; state && i < state->n_deployed; i++)
    if (strcmp(PB_STR(state->deployed[i]->value), PUSH_HASH_BLOCKED) == 0)
      return state->deployed[i]->key;
  return NULL;
}
