/* Finds the revision that a rollback returns to. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_STATE_ROLLBACK_TARGET_H
#define ORCA_APISERVER_STATE_ROLLBACK_TARGET_H

#include "orca-apiserver/state/cache.h"

/* The target of a rollback without a number: the last other revision known to have completed, else the previous one; 0: none.
 * A rollback that is running or has failed does not change the target, which can therefore be the service's own revision. */
uint64_t api_plan_rollback_target(const struct api_cache *cache, const Model__Service *service);

/* Whether the rollout of the service's current revision and generation has failed, with or without an automatic rollback. */
bool service_rollout_has_failed(const struct api_cache *cache, const Model__Service *service);

/* Such a revision never gets an image, because the build creates another revision. Accepts NULL. */
bool revision_awaits_build(const Model__Revision *revision);

/* Returns whether a rollback with data can return to this revision of a service or job. */
bool checkpoints_keep_revision(const struct api_cache *cache, const char *project, const char *name, uint64_t number);

#endif
