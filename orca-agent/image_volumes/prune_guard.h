/* Protects adopted volumes, which Docker still regards as anonymous, from `docker volume prune`: a container that never starts refers to each.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGE_VOLUMES_PRUNE_GUARD_H
#define ORCA_AGENT_IMAGE_VOLUMES_PRUNE_GUARD_H

#include "orca-agent/agent.h"

struct prune_guard; /* a list; NULL is the empty one */

/* Creates the container if it is missing, unless the volume is missing or released. The caller repeats this periodically. */
void prune_guard_ensure(struct prune_guard **guards, struct agent *a, const char *volume);
/* Removes the container, so that the volume can be deleted. done gets Docker's response. */
void prune_guard_release(struct prune_guard **guards, struct agent *a, const char *volume, docker_done_fn *done, void *arg);
/* Call after docker_free(). The containers stay. */
void prune_guards_free(struct prune_guard *guards);

#endif
