/* Refuses a deploy that would replace mounted files with an empty directory, which is what Compose mounts for a missing path.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_CHECKS_MISSING_MOUNTS_H
#define ORCA_APISERVER_DEPLOY_CHECKS_MISSING_MOUNTS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

int missing_mounts_check(const struct api_cache *cache, const struct spec_set *set, struct err *err);

#endif
