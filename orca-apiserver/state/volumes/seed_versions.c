#include "orca-apiserver/state/volumes/seed_versions.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_manifest.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

static bool has_version(const Model__Volume *volume, const char *version) {
  AUTO_FREE char *own = spec_seed_version(volume);
  return strcmp(own, version) == 0;
}

bool seed_version_is_settled(const struct api_cache *cache, const Model__VolumeRecord *record, const char *version) {
  struct spec_walk walk = specs_of_project(cache, record->project);

  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    const Model__Volume *volume = api_spec_volume(spec, record->name);
    if (!volume || !volume->seed)
      continue;

    const Model__Rollout *rollout = api_cache_rollout(cache, record->project, walk.name);
    if (!has_version(volume, version) || (walk.service && (!rollout || rollout->stable_revision != walk.service->revision)))
      return false;
  }
  return true;
}

/* Returns the last revision that has rolled out, or of which a run has succeeded; 0 if there is none. */
static uint64_t delivered_revision(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__Rollout *rollout = api_cache_rollout(cache, instance->project, instance->service);
  if (rollout)
    return rollout->stable_revision;

  const Model__JobState *state = api_cache_job_state(cache, instance->project, instance->service);
  return state ? state->succeeded_revision : 0;
}

bool seed_version_is_required(const struct api_cache *cache, const Model__Instance *instance, const Model__Volume *volume) {
  if (!volume->seed || instance->loading)
    return false;
  uint64_t delivered = delivered_revision(cache, instance);
  if (delivered == instance->revision)
    return false;

  /* orcactl verifies a streamed seed itself, and a restored volume may lack its files. */
  const Model__Revision *stable = api_cache_revision(cache, instance->project, instance->service, delivered);
  if (!stable || !stable->spec)
    return !spec_seed_is_streamed(volume);

  const Model__Volume *previous = api_spec_volume(stable->spec, volume->source);
  AUTO_FREE char *version = spec_seed_version(volume);
  return !previous || !has_version(previous, version);
}

Model__ServiceSpec *seed_versions_inherit(const Model__ServiceSpec *spec, const Model__Revision *current) {
  Model__ServiceSpec *copy = (void *)pb_clone(&spec->base);

  for (size_t i = 0; current && current->spec && i < copy->n_volumes; i++) {
    Model__Volume *volume = copy->volumes[i];
    const Model__Volume *deployed = api_spec_volume(current->spec, volume->source);
    if (!deployed || !deployed->seed_version || volume->seed_version)
      continue;

    AUTO_FREE char *own = spec_seed_version(volume);
    if (spec_seed_is_streamed(volume) || spec_seed_is_absent(volume) || seed_versions_share_files(own, deployed->seed_version))
      volume->seed_version = xstrdup(deployed->seed_version);
  }
  return copy;
}
