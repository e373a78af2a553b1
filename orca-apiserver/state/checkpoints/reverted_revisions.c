#include "orca-apiserver/state/checkpoints/reverted_revisions.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/records.h"

static bool have_same_spec(const Model__Revision *a, const Model__Revision *b) {
  return a->spec && b->spec && pb_equal(&a->spec->base, &b->spec->base);
}

static bool is_later_build(const Model__Revision *current, const Model__Revision *revision) {
  if (!current->spec || !revision->spec || !current->spec->build)
    return false;

  Model__ServiceSpec settings = *current->spec; /* shares its parts */
  settings.image = revision->spec->image;
  return pb_equal(&settings.base, &revision->spec->base);
}

/* Compares stored revisions, because the rollback's deploy record may have expired. */
static bool redeploys_earlier_spec(const struct api_cache *cache, const Model__Revision *current, uint64_t number) {
  struct api_records all = api_records_of(cache, API_REVISIONS, current->project, current->name);

  for (const Model__Revision *earlier; current->force_pull && (earlier = api_next(&all));)
    if (earlier->number < number && have_same_spec(earlier, current))
      return true;
  return false;
}

static bool last_rollback_went_past(const struct api_cache *cache, const Model__Revision *revision) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  uint64_t order = 0, target = revision->number;

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    if (strcmp(PB_STR(deploy->kind), "rollback") != 0 || deploy->started_ms < revision->created_ms || deploy->order < order)
      continue;

    const Model__DeployedService *entry = deploy_find_service(deploy, revision->project, revision->name);
    if (entry) {
      order = deploy->order;
      target = entry->revision;
    }
  }
  return target < revision->number;
}

static bool was_deployed_after_restore(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  struct api_records all = api_records(cache, API_DEPLOYS);

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    const Model__DeployedService *entry = deploy_find_service(deploy, service->project, service->name);
    if (!entry || entry->created_ms != service->created_ms || entry->revision != number || entry->generation < service->restored->attempt)
      continue;
    if (!entry->stopped || strcmp(PB_STR(deploy->kind), "deploy") == 0)
      return true;
  }
  return false;
}

/* If no revision can run on the restored data, as after a volume's rename, a data rollback stops the service and keeps its revision number. */
static bool was_stopped_by_rollback(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  if (!data_restore_discarded(service->restored, number) || service->restored->revision)
    return false;

  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  bool has_run_again = !data_restore_is_due(service, rollout) && rollout->stable_revision == number;
  return !has_run_again && !was_deployed_after_restore(cache, service, number);
}

bool revision_was_reverted(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  if (service->revision < number)
    return true;
  if (service->revision == number)
    return service->stopped && was_stopped_by_rollback(cache, service, number);

  const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, number);
  const Model__Revision *current = api_cache_revision(cache, service->project, service->name, service->revision);
  if (!revision || !current || have_same_spec(revision, current))
    return false;
  if (redeploys_earlier_spec(cache, current, number))
    return true;

  if (is_later_build(current, revision))
    return false;

  return last_rollback_went_past(cache, revision) || was_stopped_by_rollback(cache, service, number);
}
