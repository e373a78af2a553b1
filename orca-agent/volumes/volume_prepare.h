/* Checks that Docker has the copy of a volume that a container is to get, with the driver and options of its spec.
 *
 * A copy in Docker's own folder is created only for a new volume: one that is missing later is lost, not new. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_PREPARE_H
#define ORCA_AGENT_VOLUMES_VOLUME_PREPARE_H

#include "orca-agent/volumes/volume_copy.h"

/* Nothing is borrowed. The callback may be called before this returns. */
void volume_prepare(struct volume_context *ctx, const Node__Assignment *assigned, const Model__Volume *volume, volume_copy_fn *done, void *arg);

#endif
