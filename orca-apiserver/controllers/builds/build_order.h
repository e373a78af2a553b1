/* Decides which repository builds precede others: base images, and the jobs of `depends_on` from the same branch. Threads: pure functions of the
 * cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_BUILDS_BUILD_ORDER_H
#define ORCA_APISERVER_CONTROLLERS_BUILDS_BUILD_ORDER_H

#include "orca-apiserver/state/records.h"

/* Iterates over the specs whose builds precede this one's. *cursor starts at 0. Returns NULL at the end. */
const Model__ServiceSpec *build_next_prerequisite(const struct api_cache *cache, const Model__ServiceSpec *spec, size_t *cursor);
bool build_waits_for_itself(const struct api_cache *cache, const Model__ServiceSpec *spec);

#endif
