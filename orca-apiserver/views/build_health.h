/* Reports a failed build until a later one succeeds: the service itself keeps running its previous image. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_BUILD_HEALTH_H
#define ORCA_APISERVER_VIEWS_BUILD_HEALTH_H

#include "orca-apiserver/views/health_summary.h"

/* Writes "failed_build" for a service or job, or with name "" for the first one of the project that has such a build. */
void build_health_json(const struct api_cache *cache, const char *project, const char *name, struct api_json *json);

/* Adds the failed builds of the visible services and jobs to the summary, and to the array of problems. */
void build_health_summary(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who, struct api_json *problems);

#endif
