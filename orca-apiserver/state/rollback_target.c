#include "orca-apiserver/state/rollback_target.h"

#include "common/spec/spec.h"

bool revision_awaits_build(const Model__Revision *revision) {
  return revision && revision->spec && spec_awaits_build(revision->spec);
}

uint64_t api_plan_rollback_target(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  const Model__Revision *stable = rollout ? api_cache_revision(cache, service->project, service->name, rollout->stable_revision) : NULL;
  if (stable && stable->number != service->revision && !revision_awaits_build(stable))
    return stable->number;

  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, service->project, service->name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__Revision *revision = API_MSG(&list[i], Model__Revision);
    if (revision->number < service->revision && !revision_awaits_build(revision))
      return revision->number;
  }
  return 0;
}
