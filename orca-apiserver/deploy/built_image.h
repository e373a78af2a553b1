/* Chooses the image of a deployed spec that has [service.build]. `current` may be NULL. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_BUILT_IMAGE_H
#define ORCA_APISERVER_DEPLOY_BUILT_IMAGE_H

#include "orca-apiserver/state/cache.h"

/* The result is borrowed from the cache, or NULL if there is no image yet. */
char *built_image_current(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current);

/* Returns whether the spec has a repository and also the image of another build, as a copy of an earlier revision does. */
bool built_image_is_stale(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current);

#endif
