#include "orca-apiserver/controllers/volumes/image_volume_adoption.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define COPIES_MAX 64u /* of one record; the node keeps further image volumes until they expire */

static Model__VolumeCopy *add_copy(struct volume_edit *edit, Model__VolumeRecord *record, const struct image_volume_choice *c, Model__CopyRole role) {
  AUTO_FREE char *origin = xasprintf("the image's VOLUME in instance %s.%" PRIu64, c->volume->service, c->volume->instance);
  return volume_add_copy(edit, record, c->node, c->volume->name, role, origin);
}

/* ---- as the active copy of a new volume ---- */

/* A report alone must not attract a service, with its secrets, to a node. */
static bool runs_on(const struct api_cache *cache, const Model__Service *service, const char *node) {
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (strcmp(PB_STR(instance->node), node) == 0)
      return !node_is_gone(cache, node);
  return false;
}

/* A later container without the named volume may have newer data that its node has yet to report. */
static bool is_superseded(const struct api_cache *cache, const Model__ImageVolume *volume) {
  struct api_records all = api_records_of(cache, API_INSTANCES, volume->project, volume->service);

  for (const Model__Instance *instance; volume->retired_ms && (instance = api_next(&all));) {
    const Model__ServiceSpec *spec = api_spec(cache, instance->project, instance->service, instance->revision);
    if (spec && !instance->job && instance->number > volume->instance && !spec_volume_at(spec, volume->path))
      return true;
  }
  return false;
}

/* retired_ms alone would reject the service's own volume on a node whose clock is behind. */
static bool is_of_earlier_service(const Model__ImageVolume *volume, const Model__Service *service) {
  return volume->retired_ms && volume->retired_ms < service->created_ms && volume->instance_created_ms < service->created_ms;
}

static bool is_new(const struct volume_edit *edit, const char *project, const char *name) {
  return !volume_exists(volume_get(edit->cache, project, name, "", NULL)) && !volume_slots(edit->cache, project, name).count &&
         !volume_edit_has(edit, project, name, "");
}

static bool is_plain(const Model__Volume *volume) {
  return spec_volume_storage(volume) == MODEL__VOLUME_STORAGE__STORAGE_DOCKER && !volume->subpath && !volume->has_size;
}

static Model__VolumeRecord *create_record(struct volume_edit *edit, const struct image_volume_choice *c, const char *name) {
  Model__VolumeRecord *record = volume_edit_open(edit, c->volume->project, name, "");
  volume_create(edit, record, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_READY);
  add_copy(edit, record, c, MODEL__COPY_ROLE__COPY_CURRENT);

  volume_edit_event(edit, record, "info", "volume.adopted", "preserves the data that %s wrote to its image's VOLUME %.200s, on %s",
                    c->volume->service, c->volume->path, c->node);
  return record;
}

/* Returns NULL if the revision does not need the volume, or would be invalid with it. spec_hash stays, so that no container is replaced. */
static Model__Revision *with_volume(const struct api_cache *cache, const Model__Revision *revision, const char *name, const char *path) {
  AUTO_PB Model__Revision *result = (void *)pb_clone(&revision->base);
  struct err err;
  if (!result->spec || !spec_add_image_volume(result->spec, name, path))
    return NULL;

  return spec_check_all(result->spec, api_cache_cluster(cache, NULL), &err) < 0 ? NULL : TAKE(result);
}

static bool add_to_service(struct volume_edit *edit, const struct image_volume_choice *c, const Model__Service *service, uint64_t service_mod) {
  const char *path = c->volume->path;
  char name[VOLUME_NAME_MAX];
  volume_name_of_path(service->name, path + 1, name);
  if (!is_new(edit, service->project, name))
    return false;

  const Model__Revision *wanted = api_cache_revision(edit->cache, service->project, service->name, service->revision);
  AUTO_PB Model__Revision *trial = with_volume(edit->cache, wanted, name, path);
  if (!trial)
    return false;

  /* Earlier revisions get the volume too, for a rollback. */
  struct api_records all = api_records_of(edit->cache, API_REVISIONS, service->project, service->name);
  for (const Model__Revision *revision; (revision = api_next(&all));) {
    AUTO_PB Model__Revision *amended = with_volume(edit->cache, revision, name, path);
    if (amended)
      api_put_at(edit->txn, all.key, all.mod, &amended->base);
  }

  /* A concurrent deploy conflicts with this write, and is planned again with the volume. */
  api_put_service(edit->txn, service_mod, service);

  Model__VolumeRecord *record = create_record(edit, c, name);
  api_set_text(&record->image_service, service->name);
  api_set_text(&record->image_path, path);
  return true;
}

static bool adopt_as_active(struct volume_edit *edit, const struct image_volume_choice *c) {
  const Model__ImageVolume *volume = c->volume;
  uint64_t mod;
  const Model__Service *service = api_cache_service(edit->cache, volume->project, volume->service, &mod);
  const Model__ServiceSpec *spec = api_service_spec(edit->cache, service);
  if (!spec || volume->sidecar || volume->job || !image_volume_has_single_user(service, spec) || !runs_on(edit->cache, service, c->node))
    return false;
  if (is_of_earlier_service(volume, service))
    return false;

  const Model__Volume *named = spec_volume_at(spec, volume->path);
  if (!named)
    return spec_keeps_image_volume(spec, volume->path) && add_to_service(edit, c, service, mod);

  bool has_other_source = named->copy_from || volume_with_seed(edit->cache, volume->project, named->source);
  if (!is_plain(named) || has_other_source || is_superseded(edit->cache, volume) || !is_new(edit, volume->project, named->source))
    return false;
  create_record(edit, c, named->source);
  return true;
}

/* ---- as an old copy ---- */

static void adopt_as_old(struct volume_edit *edit, const struct image_volume_choice *c) {
  const Model__ImageVolume *volume = c->volume;
  const Model__ServiceSpec *spec = image_volume_owner_spec(edit->cache, volume);
  const Model__Volume *named = spec ? spec_volume_at(spec, volume->path) : NULL;
  if (!named || !is_plain(named) || volume->sidecar || volume->retired_ms <= 0)
    return;

  const Model__VolumeRecord *cached = volume_get(edit->cache, volume->project, named->source, "", NULL);
  if (!cached || cached->state != MODEL__VOLUME_STATE__VOLUME_READY || cached->n_copies >= COPIES_MAX)
    return;

  Model__VolumeRecord *record = volume_edit_record(edit, cached);
  if (record->n_copies >= COPIES_MAX)
    return;

  Model__VolumeCopy *copy = add_copy(edit, record, c, MODEL__COPY_ROLE__COPY_OLD);
  PB_SET(copy, since_ms, volume->retired_ms < edit->now_ms ? volume->retired_ms : edit->now_ms);
  PB_SET(copy, expires_ms, edit->now_ms + IMAGE_VOLUME_KEPT_MS);
}

bool image_volumes_adopt(struct volume_edit *edit) {
  if (feature_level_blocker(edit->cache, FEATURE_LEVEL_RECOVERY))
    return false;

  /* One in each round, since a transaction can write a revision only once. */
  struct api_smap choices = {0};
  bool adopted = false;
  image_volumes_choose(edit->cache, &choices);
  for (size_t i = 0; i < choices.count && !adopted; i++)
    adopted = adopt_as_active(edit, choices.list[i].value);
  api_smap_clear(&choices, free);
  if (adopted)
    return true;

  struct image_volume_walk walk = image_volumes_reported(edit->cache);
  for (const Model__ImageVolume *volume; (volume = image_volume_next(&walk)) && !volume_edit_is_full(edit);)
    adopt_as_old(edit, &(struct image_volume_choice){volume, walk.node});
  return false;
}
