/* A release command gets the new revision's files while the previous revision still runs on the same volumes. If the command fails, no
 * container is replaced, so this module restores the running revision's files. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_SEED_REVERT_H
#define ORCA_AGENT_VOLUMES_SEED_REVERT_H

struct agent;

/* Call it for each container that has exited with an error. */
void seed_revert_after_failure(struct agent *a, const char *container_id);

#endif
