/* Builds the deploy request of a preview. Threads: pure functions of the cache and the keyring. */
#ifndef ORCA_APISERVER_DEPLOY_PREVIEWS_PREVIEW_BODY_H
#define ORCA_APISERVER_DEPLOY_PREVIEWS_PREVIEW_BODY_H

#include <jansson.h>

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

/* Like preview_source_specs(), but without the services that are stopped or being removed. */
const Model__ServiceSpec **preview_active_specs(const struct api_cache *cache, const char *project);

/* Returns {"services", "jobs"} with the preview's copies of all services in `sources`, and of the jobs that they wait for. NULL: err.
 * sources: specs of the source project, followed by NULL. */
json_t *preview_body(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview,
                     const Model__ServiceSpec *const *sources, struct err *err);

#endif
