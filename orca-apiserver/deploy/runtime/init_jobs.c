#include "orca-apiserver/deploy/runtime/init_jobs.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/new_volume.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

static bool has_new_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, int64_t ms) {
  for (size_t i = 0; spec && i < spec->n_volumes; i++)
    if (volume_is_new_since(volume_get(cache, spec->project, spec->volumes[i]->source, "", NULL), ms))
      return true;
  return false;
}

/* Returns whether the deploy creates a volume for the service. */
static bool gets_new_volume(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *deployed) {
  for (size_t i = 0; deployed && i < set->service_count; i++) {
    const Model__ServiceSpec *sent = set->services[i];
    if (strcmp(sent->project, deployed->project) != 0 || strcmp(sent->name, deployed->name) != 0)
      continue;

    for (size_t k = 0; k < sent->n_volumes; k++)
      if (!api_spec_volume(deployed, sent->volumes[k]->source) && !volume_get(cache, sent->project, sent->volumes[k]->source, "", NULL))
        return true;
  }
  return false;
}

bool init_job_is_due(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *job) {
  if (!job->compose || !job->job || *PB_STR(job->job->schedule))
    return false;

  const Model__Job *record = api_cache_job(cache, job->project, job->name, NULL);
  const Model__JobState *state = api_cache_job_state(cache, job->project, job->name);
  if (!record || !state || state->created_ms != record->created_ms || state->succeeded_revision != record->revision)
    return false;
  if (record->suspended || has_new_volume(cache, job, state->last_success_ms))
    return true;

  /* A migration prepares the volume of the database that it depends on. */
  for (size_t i = 0; spec_dependency(job, i); i++) {
    const Model__Service *dependency = api_cache_service(cache, job->project, spec_dependency(job, i), NULL);
    const Model__ServiceSpec *deployed = api_service_spec(cache, dependency);
    if (has_new_volume(cache, deployed, state->last_success_ms) || gets_new_volume(cache, set, deployed))
      return true;
  }
  return false;
}

bool init_job_precedes(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *service) {
  for (size_t i = 0; service->compose && service->n_depends_on && i < set->service_count; i++) {
    const Model__ServiceSpec *job = set->services[i];
    if (strcmp(job->project, service->project) == 0 && names_contain(service->depends_on, service->n_depends_on, job->name) &&
        init_job_is_due(cache, set, job))
      return true;
  }
  return false;
}
