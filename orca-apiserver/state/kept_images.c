#include "orca-apiserver/state/kept_images.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/rollback_target.h"

/* The entries of one service are adjacent, because revisions are sorted by key. */
static void add(struct kept_images *images, const struct kept_image *image) {
  for (size_t i = images->count; i-- > 0;) {
    struct kept_image *other = &images->list[i];
    if (strcmp(other->revision->project, image->revision->project) != 0 || strcmp(other->revision->name, image->revision->name) != 0)
      break;
    if (strcmp(other->id, image->id) != 0)
      continue;

    if (image->in_use)
      *other = *image;
    return;
  }
  ARRAY_PUSH(images->list, images->count, images->capacity) = *image;
}

static bool is_rollback_target(const struct api_cache *cache, const Model__Revision *revision) {
  if (checkpoints_keep_revision(cache, revision->project, revision->name, revision->number))
    return true;

  const Model__Service *service = api_cache_service(cache, revision->project, revision->name, NULL);
  return service && api_plan_rollback_target(cache, service) == revision->number;
}

static bool is_short_lived(const struct api_cache *cache, const Model__Revision *revision) {
  const Model__Project *project = api_record(cache, API_PROJECTS, revision->project, NULL);
  const Model__Job *job = api_cache_job(cache, revision->project, revision->name, NULL);
  return (project && project->sandbox) || (job && job->task);
}

/* Instances do not count: a replaced one on a lost node lingers, but never needs its image again. */
static bool can_start(const struct api_cache *cache, const Model__Revision *revision) {
  const Model__Service *service = api_cache_service(cache, revision->project, revision->name, NULL);
  const Model__Rollout *rollout = api_cache_rollout(cache, revision->project, revision->name);
  const Model__Job *job = api_cache_job(cache, revision->project, revision->name, NULL);
  if (!service)
    return job && job->revision == revision->number;
  return service->revision == revision->number || (rollout && rollout->stable_revision == revision->number);
}

bool revision_keeps_images(const struct api_cache *cache, const Model__Revision *revision) {
  return !is_short_lived(cache, revision) && (can_start(cache, revision) || is_rollback_target(cache, revision));
}

struct kept_images kept_images_find(const struct api_cache *cache) {
  struct kept_images images = {0};
  struct api_records revisions = api_records(cache, API_REVISIONS);

  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    for (size_t i = 0; revision->spec && i <= revision->spec->n_containers; i++) {
      const char *id = revision_image_id(cache, revision, i);
      if (id && revision_keeps_images(cache, revision))
        add(&images, &(struct kept_image){id, revision, i, can_start(cache, revision), image_copies_get(cache, id)});
    }
  return images;
}

void kept_images_fini(struct kept_images *images) {
  free(images->list);
}

bool kept_image_needs_backup(const struct kept_image *image) {
  return image->in_use || !image->copies || image->copies->n_nodes || image->copies->n_cached_on;
}

void kept_image_remedy(const struct kept_image *image, char out[IMAGE_REMEDY_MAX]) {
  const Model__Revision *revision = image->revision;
  const Model__ServiceBuild *build = revision->spec->build;
  const char *name = container_image(revision->spec, image->container);

  if (built_image_id(name) && !image->container && spec_inherits(revision->spec))
    snprintf(out, IMAGE_REMEDY_MAX, "`orcactl build %.63s/%.63s`", revision->project, revision->spec->inherit);
  else if (!built_image_id(name))
    snprintf(out, IMAGE_REMEDY_MAX, "`orcactl image push %.200s -p %.63s`, then `orcactl deploy %.63s/%.63s`", name, revision->project,
             revision->project, revision->name);
  else
    snprintf(out, IMAGE_REMEDY_MAX, "`orcactl %s %.63s/%.63s`", build && *PB_STR(build->repo) ? "build" : "deploy", revision->project,
             revision->name);
}
