/* The image pulls of an atomic deploy succeed together: no service stops before all have their images. Threads: pure functions.
 *
 * A release command or a job can delay a service's wait for its images until another service has been replaced. To avoid that deadlock, all
 * services that stop first pull as soon as one of them waits. */
#ifndef ORCA_APISERVER_IMAGES_ATOMIC_PULLS_H
#define ORCA_APISERVER_IMAGES_ATOMIC_PULLS_H

#include "orca-apiserver/state/cache.h"

/* Whether the deploy is atomic and running, and one of its services waits for its images. */
bool atomic_pulls_are_open(const struct api_cache *cache, const Model__Deploy *deploy);
/* Returns the entry's service if it still rolls out the entry's target or has failed to, whichever deploy started that rollout. Else NULL. */
const Model__Service *atomic_pulls_member(const struct api_cache *cache, const Model__DeployedService *entry);
/* Whether a member needs its images before the others stop. A first build does not count: it can outlast their timeouts. */
bool atomic_pulls_is_due(const struct api_cache *cache, const Model__Service *member);
/* Whether a member's pull or rollout has failed, so that the deploy is about to be reverted. */
bool atomic_pulls_has_failed(const struct api_cache *cache, const Model__Service *member);
/* Whether an earlier deploy has reverted the entry's service and this deploy has not reacted yet. */
bool atomic_pulls_was_reverted(const struct api_cache *cache, const Model__DeployedService *entry);
/* Whether an atomic deploy needs the service's images now. Accepts NULL. */
bool atomic_pulls_include(const struct api_cache *cache, const Model__Service *service);

#endif
