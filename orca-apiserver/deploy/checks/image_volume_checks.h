/* Refuses changes that would share or abandon a volume that orca has added for an image's VOLUME. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_IMAGE_VOLUME_CHECKS_H
#define ORCA_APISERVER_DEPLOY_IMAGE_VOLUME_CHECKS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"

/* Checks that the spec can run with its added volumes and the replica settings of the service. spec may be NULL. */
int image_volumes_check_service(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec, struct err *err);

void image_volumes_check_deploy(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);

#endif
