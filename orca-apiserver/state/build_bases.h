/* Resolves [service.build] images: the images of other services that a build uses. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BUILD_BASES_H
#define ORCA_APISERVER_STATE_BUILD_BASES_H

#include <jansson.h>

#include "orca-apiserver/state/records.h"

/* Sets record->bases. pending: {SERVICE: IMAGE} for the images that the same deploy has built, or NULL. */
int build_bases_resolve(const struct api_cache *cache, const Model__ServiceSpec *spec, const json_t *pending, Model__Build *record, struct err *err);
/* Mixes record->bases into the digest of a build's sources. */
void build_bases_digest(const Model__Build *record, char sources[65]);
/* Returns whether a base has changed since a finished build. */
bool build_bases_changed(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *build);

#endif
