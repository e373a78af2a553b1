/* Detects that a stopped service has kept a checkpoint as the default while the data's other clients were deployed again.
 * Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_STOPPED_OWNER_H
#define ORCA_APISERVER_CHECKPOINTS_STOPPED_OWNER_H

#include "orca-apiserver/state/cache.h"

/* Returns that service's name, or NULL. If there is one, `client` has no safe default: the checkpoint that `latest` follows predates its last
 * deploy, and the data of `latest` may not match the stopped service's revision. */
const char *checkpoint_stopped_owner(const struct api_cache *cache, const Model__Checkpoint *latest, const char *client);

#endif
