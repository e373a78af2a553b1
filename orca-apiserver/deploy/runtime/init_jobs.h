/* Decides when a deploy runs an unchanged init job of a Compose project again. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_INIT_JOBS_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_INIT_JOBS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* Returns whether the job was stopped, or whether a volume that it prepares is newer than its last successful run. */
bool init_job_is_due(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *job);
/* Returns whether the service must start anew after an init job of the set. */
bool init_job_precedes(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *service);

#endif
