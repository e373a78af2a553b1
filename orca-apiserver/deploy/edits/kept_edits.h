/* Applies the web UI's edits of a deployed service or job to its spec from a file. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_KEPT_EDITS_H
#define ORCA_APISERVER_DEPLOY_EDITS_KEPT_EDITS_H

#include <jansson.h>

#include "orca-apiserver/state/cache.h"

/* Adds the names of the kept fields to the object `kept`. *ret gets the merged spec, which the caller frees, or NULL if nothing is kept. Fails if
 * the result is invalid. from_repository: the file is in an application's repository. */
int kept_edits_apply(const struct api_cache *cache, const Model__ServiceSpec *spec, bool from_repository, json_t *kept, Model__ServiceSpec **ret,
                     struct err *err);
const char *kept_edits_remedy(bool from_repository);

#endif
