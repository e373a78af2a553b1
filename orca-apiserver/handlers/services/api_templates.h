/* What the built-in templates share with those of catalogs. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_SERVICES_API_TEMPLATES_H
#define ORCA_APISERVER_HANDLERS_SERVICES_API_TEMPLATES_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"

/* Returns the names of the existing volumes whose data the set's new services would take over. The caller decrefs the array. */
json_t *templates_kept_volumes(const struct api_cache *cache, const char *project, const struct spec_set *set);

#endif
