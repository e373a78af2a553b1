#include "orca-apiserver/state/volumes/image_volume_lookup.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/wanted_replicas.h"

struct image_volume_walk image_volumes_reported(const struct api_cache *cache) {
  return (struct image_volume_walk){.cache = cache, .statuses = api_records(cache, API_NODE_STATUS)};
}

static bool is_recorded(const struct api_cache *cache, const Model__ImageVolume *volume) {
  struct api_records all = volumes_of_project(cache, volume->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++)
      if (strcmp(PB_STR(record->copies[i]->name), volume->name) == 0)
        return true;
  return false;
}

static bool is_plausible(const struct image_volume_walk *walk, const Model__FoundCopy *found) {
  const Model__ImageVolume *volume = found->image;
  if (!volume || !image_volume_is_anonymous(PB_STR(volume->name)) || strcmp(volume->name, PB_STR(found->name)) != 0)
    return false;
  if (!spec_name_valid(PB_STR(volume->project)) || !spec_name_valid(PB_STR(volume->service)) || *PB_STR(volume->path) != '/')
    return false;

  const Model__Node *node = api_cache_node(walk->cache, walk->node, NULL);
  return node && node_takes_project(node, volume->project);
}

const Model__ImageVolume *image_volume_next(struct image_volume_walk *walk) {
  for (;;) {
    while (walk->storage && walk->at < walk->storage->n_copies) {
      const Model__FoundCopy *found = walk->storage->copies[walk->at++];
      if (is_plausible(walk, found) && !is_recorded(walk->cache, found->image))
        return found->image;
    }

    const Model__NodeStatus *status = api_next(&walk->statuses);
    if (!status)
      return NULL;
    walk->node = PB_STR(status->name);
    walk->storage = status->storage;
    walk->at = 0;
  }
}

/* During a rollout, the older instance has the service's data. */
static bool is_preferred(const Model__ImageVolume *volume, const Model__ImageVolume *other) {
  if (!volume->retired_ms && !other->retired_ms)
    return volume->instance < other->instance;
  return other->retired_ms && (!volume->retired_ms || volume->retired_ms > other->retired_ms);
}

void image_volumes_choose(const struct api_cache *cache, struct api_smap *ret) {
  struct image_volume_walk walk = image_volumes_reported(cache);
  for (const Model__ImageVolume *volume; (volume = image_volume_next(&walk));) {
    AUTO_FREE char *key = xasprintf("%s/%s/%s %s", volume->project, volume->service, PB_STR(volume->sidecar), volume->path);
    struct image_volume_choice *choice = api_smap_record(ret, key, sizeof *choice);
    if (!choice->volume || is_preferred(volume, choice->volume))
      *choice = (struct image_volume_choice){volume, walk.node};
  }
}

const Model__ServiceSpec *image_volume_owner_spec(const struct api_cache *cache, const Model__ImageVolume *volume) {
  const Model__Job *job = api_cache_job(cache, volume->project, volume->service, NULL);
  if (job)
    return api_spec(cache, volume->project, volume->service, job->revision);

  return api_service_spec(cache, api_cache_service(cache, volume->project, volume->service, NULL));
}

bool image_volume_has_single_user(const Model__Service *service, const Model__ServiceSpec *spec) {
  return service->replicas <= 1 && !service->scale && !spec->identity && service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_FIXED;
}

bool image_volume_belongs_to(const Model__VolumeRecord *record, const char *service) {
  return record && volume_exists(record) && !record->renamed_to && strcmp(PB_STR(record->image_service), service) == 0;
}

Model__ServiceSpec *image_volumes_add_to_spec(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__ServiceSpec *deployed = api_service_spec(cache, api_cache_service(cache, spec->project, spec->name, NULL));
  Model__ServiceSpec *result = (void *)pb_clone(&spec->base);

  /* A different order would be a new revision. */
  for (size_t i = 0; deployed && i < deployed->n_volumes; i++) {
    const Model__VolumeRecord *record = volume_get(cache, spec->project, PB_STR(deployed->volumes[i]->source), "", NULL);
    if (image_volume_belongs_to(record, spec->name))
      spec_add_image_volume(result, record->name, PB_STR(record->image_path));
  }

  struct api_records all = volumes_of_project(cache, spec->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (image_volume_belongs_to(record, spec->name))
      spec_add_image_volume(result, record->name, PB_STR(record->image_path));
  return result;
}

bool image_volumes_missing_in(const struct api_cache *cache, const Model__Backup *backup) {
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, backup->project, backup->service, NULL));
  if (!spec || spec_discards_image_volumes(spec))
    return false;

  struct image_volume_walk walk = image_volumes_reported(cache);
  for (const Model__ImageVolume *volume; (volume = image_volume_next(&walk));) {
    bool own = strcmp(volume->project, backup->project) == 0 && strcmp(volume->service, backup->service) == 0;
    if (own && !volume->retired_ms && !volume->job && !node_is_gone(cache, walk.node))
      return true;
  }

  /* The backup's volumes were chosen when it was requested. */
  struct api_records all = volumes_of_project(cache, backup->project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (image_volume_belongs_to(record, backup->service) && record->created_ms >= backup->requested_ms &&
        !names_contain(backup->volumes, backup->n_volumes, record->name))
      return true;
  return false;
}

bool image_volume_has_older_user(const struct api_cache *cache, const Model__Instance *instance, const char *copy) {
  const Model__Service *service = api_cache_service(cache, instance->project, instance->service, NULL);
  if (!image_volume_is_anonymous(copy) || instance->job || !service || service->replicas > 1)
    return false;

  struct api_records all = api_records_of(cache, API_INSTANCES, instance->project, instance->service);
  for (const Model__Instance *other; (other = api_next(&all));)
    if (!other->job && other->number < instance->number && strcmp(PB_STR(other->node), instance->node) == 0)
      return true;
  return false;
}
