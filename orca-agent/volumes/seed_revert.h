/* A release command, or a job that a service depends on, gets the new files while the service's previous revision still runs on the same volumes.
 * If it fails, no container is replaced, so this module restores the running revision's files. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_SEED_REVERT_H
#define ORCA_AGENT_VOLUMES_SEED_REVERT_H

struct volume_context;

/* Call it for each container that has exited with an error. */
void seed_revert_after_failure(struct volume_context *ctx, const char *container_id);

#endif
