#include "orca-apiserver/state/rollback_target.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/deploy_records.h"
#include "common/spec/rollout/current.h"

bool revision_awaits_build(const Model__Revision *revision) {
  return revision && revision->spec && spec_awaits_build(revision->spec);
}

bool service_rollout_has_failed(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout_is_current(rollout, service) && (rollout_is_reverted(rollout) || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED);
}

/* Only the deploy record distinguishes a rollback to the stable revision from a restart. */
static bool is_returning_to_stable(const struct api_cache *cache, const Model__Service *service, const Model__Rollout *rollout) {
  if (service->revision != rollout->stable_revision)
    return false;
  if (rollout_is_current(rollout, service) && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE)
    return false;

  struct api_records deploys = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));) {
    if (strcmp(PB_STR(deploy->kind), "rollback") != 0)
      continue;

    const Model__DeployedService *entry = deploy_find_service(deploy, service->project, service->name);
    if (!entry || strcmp(PB_STR(entry->action), "start") == 0) /* a data rollback only restarted it */
      continue;
    if (entry->created_ms == service->created_ms && entry->revision == service->revision && entry->generation == service->generation)
      return true;
  }
  return false;
}

static bool is_usable(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, number);
  return revision && !revision_awaits_build(revision);
}

static uint64_t completed_before(const struct api_cache *cache, const Model__Service *service, const Model__Rollout *rollout, uint64_t from) {
  size_t count = rollout->n_stable_history;
  if (!count || rollout->stable_history[count - 1] != rollout->stable_revision)
    return 0; /* an earlier release wrote the record */

  for (size_t i = count; i-- > 0;)
    if (rollout->stable_history[i] < from && is_usable(cache, service, rollout->stable_history[i]))
      return rollout->stable_history[i];
  return 0;
}

static uint64_t revision_before(const struct api_cache *cache, const Model__Service *service, uint64_t from) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, service->project, service->name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__Revision *revision = API_MSG(&list[i], Model__Revision);
    if (revision->number < from && !revision_awaits_build(revision))
      return revision->number;
  }
  return 0;
}

uint64_t api_plan_rollback_target(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout)
    return revision_before(cache, service, service->revision);

  uint64_t stable = rollout->stable_revision;
  if ((stable < service->revision || is_returning_to_stable(cache, service, rollout)) && is_usable(cache, service, stable))
    return stable;

  /* A stable revision above the wanted one is the revision that an unfinished rollback tries to leave. */
  uint64_t from = stable > service->revision ? stable : service->revision;
  uint64_t completed = completed_before(cache, service, rollout, from);
  return completed ? completed : revision_before(cache, service, from);
}

bool checkpoints_keep_revision(const struct api_cache *cache, const char *project, const char *name, uint64_t number) {
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    for (size_t i = 0; i < checkpoint->n_members; i++)
      if (checkpoint->members[i]->revision == number && strcmp(checkpoint->members[i]->name, name) == 0)
        return true;
  return false;
}
