/* The services of a preview: those of its project, with domains, data and a network of their own. Threads: pure functions. */
#ifndef ORCA_APISERVER_PREVIEW_SPEC_H
#define ORCA_APISERVER_PREVIEW_SPEC_H

#include "common/err.h"
#include "orca-apiserver/state/cache.h"

/* How a service of the project is in the preview. The caller frees it. A fork's code gets nothing of the host. */
Model__ServiceSpec *preview_spec(const Model__ServiceSpec *spec, const Model__Preview *preview);
/* "shop.example.com" → "pr-7.shop.example.com" */
#define PREVIEW_DOMAIN_MAX 320
void preview_domain(const char *domain, const char *name, char out[PREVIEW_DOMAIN_MAX]);
/* Whether the service is built from the repository of the preview's pull request, or from any when it has none. */
bool preview_builds(const Model__ServiceSpec *spec, const Model__Preview *preview);

/* Returns the current specs of the project's services and jobs, followed by NULL. The caller frees the array; the specs are borrowed. */
const Model__ServiceSpec **preview_source_specs(const struct api_cache *cache, const char *project);

const Model__Preview *preview_get(const struct api_cache *cache, const char *name, uint64_t *mod);

#endif
