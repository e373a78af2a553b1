/* Protects image volumes, which Docker regards as anonymous, from pruning: one idle container mounts them all. It has to run, because
 * `docker system prune` removes stopped containers first. When the volumes change, its successor starts before it is removed.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGE_VOLUMES_PRUNE_GUARD_H
#define ORCA_AGENT_IMAGE_VOLUMES_PRUNE_GUARD_H

#include "orca-agent/agent.h"

#define PRUNE_GUARD_PREFIX "orca-keep-" /* of the container's name */

struct prune_guard *prune_guard_new(struct agent *a);
/* Call after docker_free(). The container keeps running. */
void prune_guard_free(struct prune_guard *guard);

/* Sets the volumes to protect: the keys of an object, which is taken. Periodic calls replace a container that has stopped. */
void prune_guard_protect(struct prune_guard *guard, json_t *volumes);
/* Unmounts a volume, so that it can be deleted. done gets the result, never before this returns. */
void prune_guard_release(struct prune_guard *guard, const char *volume, docker_done_fn *done, void *arg);

#endif
