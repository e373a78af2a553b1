/* Protects the node's data from Docker's prune commands: one idle container mounts all copies and written image volumes. It has to run, because
 * `docker system prune` removes stopped containers first. When the volumes change, its successor starts before it is removed.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_PRUNE_GUARD_H
#define ORCA_AGENT_VOLUMES_PRUNE_GUARD_H

#include <jansson.h>

#include "orca-agent/docker/docker.h"

struct volume_context;

struct prune_guard *prune_guard_new(struct volume_context *ctx);
/* Call after docker_free(). The container keeps running. */
void prune_guard_free(struct prune_guard *guard);

/* Schedules an update if Docker's list of volumes has changed. guard may be NULL. */
void prune_guard_follow(struct prune_guard *guard, const json_t *volumes);

/* Unmounts and deletes a volume; Docker refuses that while another container uses it. confirm, unless NULL, is called between the two steps, and
 * false results in ERR_CANCELLED. done is never called before this returns. */
void prune_guard_delete(struct volume_context *ctx, const char *volume, int64_t timeout_ns, bool (*confirm)(void *arg), docker_done_fn *done,
                        void *arg);

/* container: an item of Docker's list. */
bool prune_guard_is_container(const json_t *container);

#endif
