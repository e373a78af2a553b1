#include "orca-apiserver/state/checkpoints/reverted_revisions.h"

#include <string.h>

#include "common/bus/pb.h"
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

bool revision_was_reverted(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  if (service->revision <= number)
    return service->revision < number;

  const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, number);
  const Model__Revision *current = api_cache_revision(cache, service->project, service->name, service->revision);
  if (!revision || !current || have_same_spec(revision, current))
    return false;
  if (redeploys_earlier_spec(cache, current, number))
    return true;

  return !is_later_build(current, revision) && last_rollback_went_past(cache, revision);
}
