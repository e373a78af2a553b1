/* Checks whether a service can return to an earlier revision. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_ROLLBACK_CHECKS_H
#define ORCA_APISERVER_DEPLOY_ROLLBACK_CHECKS_H

#include "orca-apiserver/state/cache.h"

/* Checks the revision against today's policy, data and domains. sees: as for api_domains_free(); NULL stands for the service's project. */
int rollback_check_revision(const struct api_cache *cache, const Model__Service *service, uint64_t number,
                            bool (*sees)(void *arg, const char *project), void *arg, struct err *err);

/* Checks that the service's process group stays on one image and environment. The revision must exist. */
int rollback_check_group(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct err *err);
/* Returns a volume that the earlier spec mounts by its former name, so that it could not start, or NULL. */
const Model__VolumeRecord *rollback_renamed_volume(const struct api_cache *cache, const Model__ServiceSpec *target);

#endif
