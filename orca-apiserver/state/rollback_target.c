#include "orca-apiserver/state/rollback_target.h"

#include "common/spec/spec.h"

bool revision_awaits_build(const Model__Revision *revision) {
  return revision && revision->spec && spec_awaits_build(revision->spec);
}

static bool is_usable(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, number);
  return revision && number != service->revision && !revision_awaits_build(revision);
}

static uint64_t last_completed(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout)
    return 0;
  if (is_usable(cache, service, rollout->stable_revision))
    return rollout->stable_revision;

  size_t count = rollout->n_stable_history;
  if (!count || rollout->stable_history[count - 1] != rollout->stable_revision)
    return 0; /* an earlier release wrote the record */

  for (size_t i = count; i-- > 0;)
    if (rollout->stable_history[i] < service->revision && is_usable(cache, service, rollout->stable_history[i]))
      return rollout->stable_history[i];
  return 0;
}

uint64_t api_plan_rollback_target(const struct api_cache *cache, const Model__Service *service) {
  uint64_t completed = last_completed(cache, service);
  if (completed)
    return completed;

  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, service->project, service->name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__Revision *revision = API_MSG(&list[i], Model__Revision);
    if (revision->number < service->revision && !revision_awaits_build(revision))
      return revision->number;
  }
  return 0;
}
