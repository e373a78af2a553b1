/* The written image volumes that nodes report, and the named volumes that have adopted some. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_IMAGE_VOLUME_LOOKUP_H
#define ORCA_APISERVER_STATE_VOLUMES_IMAGE_VOLUME_LOOKUP_H

#include "common/spec/rules/spec_image_volumes.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

/* Iterates over those that no record has. */
struct image_volume_walk {
  const struct api_cache *cache;
  struct api_records statuses;
  const Model__NodeVolumes *storage;
  size_t at;
  const char *node; /* of the last result */
};
struct image_volume_walk image_volumes_reported(const struct api_cache *cache);
const Model__ImageVolume *image_volume_next(struct image_volume_walk *walk); /* NULL at the end */

struct image_volume_choice {
  const Model__ImageVolume *volume;
  const char *node;
};
/* Adds one choice for each VOLUME of each service: that of its oldest container, or else the last one retired. The caller frees the values. */
void image_volumes_choose(const struct api_cache *cache, struct api_smap *ret);

/* Returns the current spec of the volume's service or job, or NULL. */
const Model__ServiceSpec *image_volume_owner_spec(const struct api_cache *cache, const Model__ImageVolume *volume);

/* Replicas have separate image volumes, but would share a named one. */
bool image_volume_has_single_user(const Model__Service *service, const Model__ServiceSpec *spec);
/* Returns whether orca has added the volume to the service. record may be NULL. */
bool image_volume_belongs_to(const Model__VolumeRecord *record, const char *service);

/* Returns a copy of a spec that is being deployed, with the volumes that were added to its service. The caller frees it. */
Model__ServiceSpec *image_volumes_add_to_spec(const struct api_cache *cache, const Model__ServiceSpec *spec);

/* Returns whether the service has data in a VOLUME that the running backup does not read. */
bool image_volumes_missing_in(const struct api_cache *cache, const Model__Backup *backup);

/* Returns whether the instance must wait for the one that it replaces. Both exist if the copy was adopted during a rolling update. */
bool image_volume_has_older_user(const struct api_cache *cache, const Model__Instance *instance, const char *copy);

#endif
