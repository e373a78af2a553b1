#include "orca-apiserver/deploy/runtime/init_jobs.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rollout/new_volume.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

/* When the job's current revision did its work. After a data rollback, the last success can be that of a discarded revision. */
struct work_time {
  int64_t earliest_ms, latest_ms;
};

static struct work_time find_work_time(const struct api_cache *cache, const Model__Job *job, const Model__JobState *state) {
  const Model__Revision *revision = api_cache_revision(cache, job->project, job->name, job->revision);
  bool is_known = !revision || state->succeeded_revision == job->revision;
  return (struct work_time){is_known ? state->last_success_ms : revision->created_ms, state->last_success_ms};
}

/* Returns the spec of the newest revision that existed at `ms`, or NULL if that revision has been pruned. */
static const Model__ServiceSpec *spec_at(const struct api_cache *cache, const Model__ServiceSpec *current, int64_t ms) {
  const Model__ServiceSpec *spec = NULL;
  struct api_records all = api_records_of(cache, API_REVISIONS, current->project, current->name);
  for (const Model__Revision *revision; (revision = api_next(&all));)
    if (revision->created_ms <= ms)
      spec = revision->spec;
  return spec;
}

/* Returns whether the spec mounts a volume that lacks the job's work. With only_replaced, a volume at a new path is ignored. */
static bool has_new_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, struct work_time work, bool only_replaced) {
  const Model__ServiceSpec *earlier = spec_at(cache, spec, work.latest_ms);

  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(cache, spec->project, spec->volumes[i]->source, "", NULL);
    bool counts = !only_replaced || (earlier && volume_was_mounted(earlier, spec->volumes[i]));
    if (volume_is_emptied_since(volume, work.earliest_ms) || (counts && volume_is_new_since(volume, work.latest_ms)))
      return true;
  }
  return false;
}

/* Returns whether the deploy creates a volume for the service. */
static bool gets_new_volume(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *deployed, bool only_replaced) {
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *sent = set->services[i];
    if (strcmp(sent->project, deployed->project) != 0 || strcmp(sent->name, deployed->name) != 0)
      continue;

    for (size_t k = 0; k < sent->n_volumes; k++) {
      const Model__Volume *mount = sent->volumes[k];
      bool is_new = !api_spec_volume(deployed, mount->source) && !volume_get(cache, sent->project, mount->source, "", NULL);
      if (is_new && (!only_replaced || volume_was_mounted(deployed, mount)))
        return true;
    }
  }
  return false;
}

struct volume_search {
  const struct api_cache *cache;
  const struct spec_set *set;
  struct work_time work;
  struct api_smap visited; /* names of jobs */
};

/* A migration prepares the volume of the database that it depends on. A job that follows it, such as a seed, must not run again on intact data,
 * so an additional volume does not count behind another job. */
static bool prepares_new_volume(struct volume_search *search, const Model__ServiceSpec *job, bool is_indirect) {
  if (api_smap_has(&search->visited, job->name))
    return false;

  api_smap_slot(&search->visited, job->name);
  if (has_new_volume(search->cache, job, search->work, is_indirect))
    return true;

  for (size_t i = 0; spec_dependency(job, i); i++) {
    const Model__ServiceSpec *other = api_deployed_spec(search->cache, job->project, spec_dependency(job, i));
    if (!other)
      continue;

    if (other->job) {
      bool is_awaited = i < job->n_depends_on && !*PB_STR(other->job->schedule);
      if (is_awaited && prepares_new_volume(search, other, true))
        return true;
      continue;
    }

    if (has_new_volume(search->cache, other, search->work, is_indirect) || gets_new_volume(search->cache, search->set, other, is_indirect))
      return true;
  }
  return false;
}

bool init_job_is_due(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *job) {
  if (!job->compose || !job->job || *PB_STR(job->job->schedule))
    return false;

  const Model__Job *record = api_cache_job(cache, job->project, job->name, NULL);
  const Model__JobState *state = api_cache_job_state(cache, job->project, job->name);
  if (!record || !state || state->created_ms != record->created_ms || job_completed_revision(record, state) != record->revision)
    return false;
  if (record->suspended)
    return true;

  struct volume_search search = {cache, set, find_work_time(cache, record, state), {0}};
  bool is_due = prepares_new_volume(&search, job, false);
  api_smap_clear(&search.visited, NULL);
  return is_due;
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
