/* Mounts the subpaths of a container (volume_mounts.h) before each start, so that no link in a volume can lead it to the node's files.
 *
 * Docker mounts a volume for its first user, and further users get that same mount. So:
 *
 *   1. A tool container makes the folders, and keeps their volumes mounted.
 *   2. The links that the anonymous volumes name are made, a second tool container mounts these, and the links are removed again. Without them,
 *      whatever makes Docker mount the folders anew fails.
 *   3. That container checks that each mount is the very folder inside of its volume, and stays until the start has ended.
 *
 * All of it follows from Docker's description of the container, so it works without a master. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_SUBPATH_HOLD_H
#define ORCA_AGENT_CONTAINERS_SUBPATH_HOLD_H

#include "orca-agent/containers/container_context.h"

bool subpath_hold_needed(const struct container_context *ctx, const struct agent_action *act); /* whether the container may have subpaths */
/* Calls `go` when they are held, or when there are none; otherwise ends the action with agent_done(). */
void subpath_hold_start(struct container_context *ctx, const struct agent_action *act,
                        void (*go)(struct container_context *ctx, const struct agent_action *act));
void subpath_holds_release(struct container_context *ctx,
                           uint64_t op); /* call it when an action has ended; 0: all of them, when the agent is closing */
/* Removes the tool containers of an agent that was killed, which keep their volumes in use. containers: Docker's list for this node. */
void subpath_holds_remove_leftovers(struct container_context *ctx, const json_t *containers);

#endif
