/* What orca-git is asked for a build: the repository, the keys that it may use, and what was built before. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_FETCH_H
#define ORCA_APISERVER_BUILD_FETCH_H

#include <jansson.h>

#include "orca-apiserver/controllers/controller.h"

/* record: of the waiting build; NULL: only a new commit is built. The result has private keys; the caller owns it. */
json_t *build_fetch_request(const struct controller_context *ctx, const Model__ServiceSpec *spec, const Model__Build *record, struct err *err);
/* The build whose image stays if no watched file has changed; borrowed from the cache. NULL: this one is built in any case, since no push has asked
 * for it, or the one before it has not succeeded with the same settings. */
const Model__Build *build_fetch_baseline(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *record);

#endif
