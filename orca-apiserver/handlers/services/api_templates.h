/* The routes of template catalogs, and what they share with the built-in templates. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_SERVICES_API_TEMPLATES_H
#define ORCA_APISERVER_HANDLERS_SERVICES_API_TEMPLATES_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"

void api_post_catalog_list(struct api_request *request); /* api_catalogs.c */
void api_post_catalog_render(struct api_request *request);

/* Returns the names of the existing volumes whose data the set's new services would take over. The caller decrefs the array. */
json_t *templates_kept_volumes(const struct api_cache *cache, const char *project, const struct spec_set *set);

#endif
