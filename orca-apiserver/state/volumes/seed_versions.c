#include "orca-apiserver/state/volumes/seed_versions.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_manifest.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

bool seed_has_version(const Model__Volume *volume, const char *version) {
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
    if (!seed_has_version(volume, version) || (walk.service && (!rollout || rollout->stable_revision != walk.service->revision)))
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
  if (instance->revision <= delivered)
    return false;

  /* orcactl verifies a streamed seed itself, and a restored volume may lack its files. */
  const Model__Revision *stable = api_cache_revision(cache, instance->project, instance->service, delivered);
  if (!stable || !stable->spec)
    return !spec_seed_is_streamed(volume);

  const Model__Volume *previous = api_spec_volume(stable->spec, volume->source);
  AUTO_FREE char *version = spec_seed_version(volume);
  return !previous || !seed_has_version(previous, version);
}

bool revision_is_edit(const Model__Revision *revision) {
  return strcmp(PB_STR(revision->source), REVISION_SOURCE_WEB_UI) == 0 || strcmp(PB_STR(revision->source), REVISION_SOURCE_ATTACHMENT) == 0;
}

/* Returns the revision that deployed the seed. Web UI edits, restarts and image updates only inherit it. */
static const Model__Revision *origin_of(const struct api_cache *cache, const Model__Revision *revision, const Model__Volume *volume) {
  AUTO_FREE char *version = spec_seed_version(volume);

  while (!*PB_STR(revision->source) || revision_is_edit(revision)) {
    const Model__Revision *previous = api_cache_revision(cache, revision->project, revision->name, revision->number - 1);
    const Model__Volume *inherited = previous ? api_spec_volume(previous->spec, volume->source) : NULL;
    if (!inherited || !seed_has_version(inherited, version))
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
  return seed_has_version(other, version) ? NULL : other;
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

static bool is_stored(const Model__Volume *volume) {
  return volume->n_seed_files && !spec_seed_is_absent(volume);
}

/* Compares what git records: paths, contents and the executable bit. */
static bool same_files(const Model__Volume *a, const Model__Volume *b) {
  if (a->n_seed_files != b->n_seed_files)
    return false;

  for (size_t i = 0; i < a->n_seed_files; i++) {
    const Model__MountFile *x = a->seed_files[i], *y = b->seed_files[i];
    if (strcmp(PB_STR(x->path), PB_STR(y->path)) != 0 || (x->mode ^ y->mode) & 0100)
      return false;
    if (strcmp(PB_STR(x->sha256), PB_STR(y->sha256)) != 0 || strcmp(PB_STR(x->link), PB_STR(y->link)) != 0)
      return false;
  }
  return true;
}

static bool has_own_attributes(const Model__Volume *volume) {
  for (size_t i = 0; i < volume->n_seed_files; i++) {
    const Model__MountFile *file = volume->seed_files[i];
    if (file->has_uid || (file->has_mode && file->mode != 0644 && file->mode != 0755))
      return true;
  }
  return false;
}

/* orcactl sends the deployed version if the node has found nothing to change. A commit has no owners or modes that could differ. */
static bool is_other_checkout(const Model__Volume *sent, const Model__Volume *deployed, bool same_user) {
  if (!deployed || !is_stored(deployed) || !sent->seed || spec_seed_is_absent(sent))
    return false;
  if (sent->seed_version)
    return seed_has_version(deployed, sent->seed_version) && (spec_seed_is_streamed(sent) || same_files(sent, deployed));
  return same_user && deployed->seed_files[0]->has_uid && !has_own_attributes(sent) && same_files(sent, deployed);
}

static void copy_seed(Model__Volume *to, const Model__Volume *from) {
  while (to->n_seed_files)
    pb_free(to->seed_files[--to->n_seed_files]);
  free(TAKE(to->seed_files));

  for (size_t i = 0; i < from->n_seed_files; i++)
    spec_repeated_add(&to->base, "seed_files", pb_clone(&from->seed_files[i]->base));
  api_set_text(&to->seed_version, from->seed_version);
}

static void inherit_version(const struct api_cache *cache, Model__Volume *volume, const Model__Volume *deployed) {
  AUTO_FREE char *own = spec_seed_version(volume);
  if (strcmp(own, PB_STR(volume->seed_version)) != 0)
    free(TAKE(volume->seed_version));
  if (!deployed || volume->seed_version)
    return;

  /* A revision without its directory runs on the deployed files, which a rollback to it restores. */
  if (spec_seed_is_absent(volume) && is_stored(deployed) && all_nodes_have_feature_level(cache, FEATURE_LEVEL_SAFE_DEPLOYS))
    volume->seed_version = spec_seed_version(deployed);
  else if (spec_seed_is_streamed(volume) || spec_seed_is_absent(volume) || seed_versions_share_files(own, PB_STR(deployed->seed_version)))
    volume->seed_version = xstrdup(deployed->seed_version);
}

Model__ServiceSpec *seed_versions_inherit(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current) {
  Model__ServiceSpec *copy = (void *)pb_clone(&spec->base);
  const Model__ServiceSpec *deployed = current ? current->spec : NULL, *running = deployed;
  if (current && api_revision_failed(cache, spec->project, spec->name, current->number))
    running = api_spec(cache, spec->project, spec->name, delivered_revision(cache, spec->project, spec->name));
  bool same_user = running && strcmp(PB_STR(running->user), PB_STR(spec->user)) == 0;

  for (size_t i = 0; i < copy->n_volumes; i++) {
    Model__Volume *volume = copy->volumes[i];
    const Model__Volume *in_use = api_spec_volume(running, volume->source);
    if (!in_use && volume->seed_version)
      in_use = volume_with_seed(cache, spec->project, volume->source);

    if (is_other_checkout(volume, in_use, same_user))
      copy_seed(volume, in_use);
    else if (in_use && spec_seed_is_absent(volume))
      inherit_version(cache, volume, in_use);
    else
      inherit_version(cache, volume, api_spec_volume(deployed, volume->source));
  }
  return copy;
}
