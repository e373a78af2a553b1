#include "orca-apiserver/deploy/origins/declared_spec.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "common/spec/rollout/current.h"

/* Without an automatic rollback, instances of the failed revision may be serving, so its settings still count. */
static const Model__ServiceSpec *find_fallback(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout_is_current(rollout, service))
    return NULL;
  if (rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK && rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK)
    return NULL;

  return api_spec(cache, service->project, service->name, rollout->stable_revision);
}

struct declared declared_find(const struct api_cache *cache, const char *project, const char *name) {
  struct declared found = {.service = api_cache_service(cache, project, name, NULL), .job = api_cache_job(cache, project, name, NULL)};
  if (found.service) {
    found.origins = found.service->origins;
    found.revision = api_cache_revision(cache, project, name, found.service->revision);
    found.fallback = find_fallback(cache, found.service);
  } else if (found.job) {
    found.origins = found.job->origins;
    found.revision = api_cache_revision(cache, project, name, found.job->revision);
  }

  found.spec = found.revision ? found.revision->spec : NULL;
  return found;
}

struct declared declared_of_same_kind(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct declared found = declared_find(cache, spec->project, spec->name);
  return !found.job == !spec->job ? found : (struct declared){0};
}

json_t *declared_json(const Model__ServiceSpec *spec, const Model__Service *service) {
  const Model__ServiceSpec declared = spec_with_declared_replicas(spec, service);
  return allocated(spec_service_to_json(&declared));
}

json_t *declared_fields(const Model__ServiceSpec *spec, const Model__Service *service) {
  AUTO_JSON json_t *json = spec ? declared_json(spec, service) : NULL;
  return spec_fields(json);
}
