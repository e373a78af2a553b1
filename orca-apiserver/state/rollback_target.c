#include "orca-apiserver/state/rollback_target.h"

uint64_t api_plan_rollback_target(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (rollout && rollout->stable_revision && rollout->stable_revision != service->revision &&
      api_cache_revision(cache, service->project, service->name, rollout->stable_revision))
    return rollout->stable_revision;
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, service->project, service->name, &count);
  for (size_t i = count; i-- > 0;)
    if (API_MSG(&list[i], Model__Revision)->number < service->revision)
      return API_MSG(&list[i], Model__Revision)->number;
  return 0;
}
