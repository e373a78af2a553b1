#include "orca-apiserver/git/push_revisions.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/pairs.h"
#include "orca-apiserver/state/checkpoints/reverted_revisions.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"

#define PREFIX "revision "

/* Returns 0 if there is no such service or job. */
static uint64_t current_revision(const struct api_cache *cache, const char *id) {
  const char *slash = strchr(id, '/');
  if (!slash)
    return 0;

  AUTO_FREE char *project = xstrndup(id, (size_t)(slash - id));
  const Model__Service *service = api_cache_service(cache, project, slash + 1, NULL);
  if (service)
    return service->revision;

  const Model__Job *job = api_cache_job(cache, project, slash + 1, NULL);
  return job ? job->revision : 0;
}

void push_add_revisions(const struct api_cache *cache, const Model__GitState *state, json_t *parts) {
  for (size_t i = 0; state && i < state->n_services; i++) {
    const char *id = state->services[i];
    if (!json_object_get(parts, id))
      continue;

    AUTO_FREE char *key = xasprintf(PREFIX "%s", id);
    const Model__Pair *earlier = names_contain(state->unchanged, state->n_unchanged, id) ? pairs_find(state->deployed, state->n_deployed, key) : NULL;
    json_object_set_new(parts, key, earlier ? json_string(PB_STR(earlier->value)) : json_sprintf("%" PRIu64, current_revision(cache, id)));
  }
}

bool push_is_revision(const Model__Pair *part) {
  return strncmp(PB_STR(part->key), PREFIX, strlen(PREFIX)) == 0;
}

static bool is_rolled_back(const struct api_cache *cache, const char *id, uint64_t pushed) {
  const Model__Service *service = service_by_id(cache, id);
  if (service)
    return revision_was_reverted(cache, service, pushed);

  uint64_t current = current_revision(cache, id);
  return current && current < pushed;
}

json_t *push_rolled_back(const struct api_cache *cache, const Model__GitState *state) {
  json_t *ids = allocated(json_array());

  for (size_t i = 0; i < state->n_deployed; i++) {
    const Model__Pair *pair = state->deployed[i];
    if (!push_is_revision(pair))
      continue;

    const char *id = pair->key + strlen(PREFIX);
    if (is_rolled_back(cache, id, strtoull(PB_STR(pair->value), NULL, 10)))
      json_array_append_new(ids, json_string(id));
  }
  return ids;
}
