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
static uint64_t delivered_revision(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Rollout *rollout = api_cache_rollout(cache, project, name);
  if (rollout)
    return rollout->stable_revision;

  const Model__JobState *state = api_cache_job_state(cache, project, name);
  return state ? state->succeeded_revision : 0;
}

bool seed_version_is_required(const struct api_cache *cache, const Model__Instance *instance, const Model__Volume *volume) {
  if (!volume->seed || instance->loading)
    return false;
  uint64_t delivered = delivered_revision(cache, instance->project, instance->service);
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

/* Returns the revision that deployed the seed. Web UI edits, restarts and image updates only inherit it. */
static const Model__Revision *origin_of(const struct api_cache *cache, const Model__Revision *revision, const Model__Volume *volume) {
  AUTO_FREE char *version = spec_seed_version(volume);

  while (!*PB_STR(revision->source) || strcmp(revision->source, REVISION_SOURCE_WEB_UI) == 0) {
    const Model__Revision *previous = api_cache_revision(cache, revision->project, revision->name, revision->number - 1);
    const Model__Volume *inherited = previous ? api_spec_volume(previous->spec, volume->source) : NULL;
    if (!inherited || !has_version(inherited, version))
      break;
    revision = previous;
  }
  return revision;
}

/* Returns the spec's seed for the same volume if it has another version, or NULL. */
static const Model__Volume *different_seed(const Model__ServiceSpec *spec, const Model__Volume *volume) {
  const Model__Volume *other = api_spec_volume(spec, volume->source);
  if (!other || !other->seed || spec_seed_is_absent(other))
    return NULL;

  AUTO_FREE char *version = spec_seed_version(volume);
  return has_version(other, version) ? NULL : other;
}

/* An instance of such a revision belongs to a rollback. */
static bool has_later_seed(const struct api_cache *cache, const Model__Revision *revision, const Model__Volume *volume) {
  while ((revision = api_cache_revision(cache, revision->project, revision->name, revision->number + 1)))
    if (different_seed(revision->spec, volume))
      return true;
  return false;
}

bool seed_version_is_superseded(const struct api_cache *cache, const Model__Instance *instance, const Model__Volume *volume) {
  const Model__Revision *own = api_cache_revision(cache, instance->project, instance->service, instance->revision);
  if (!volume->seed || !own)
    return false;

  const Model__Revision *origin = origin_of(cache, own, volume);
  if (origin == own || has_later_seed(cache, own, volume))
    return false;

  struct spec_walk walk = specs_of_project(cache, instance->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    uint64_t number = delivered_revision(cache, instance->project, walk.name);
    const Model__Revision *delivered = api_cache_revision(cache, instance->project, walk.name, number);
    if (!delivered || !different_seed(spec, volume))
      continue;

    const Model__Volume *other = different_seed(delivered->spec, volume);
    if (other && origin_of(cache, delivered, other)->created_ms > origin->created_ms)
      return true;
  }
  return false;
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
