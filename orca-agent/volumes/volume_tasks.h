/* Does what the records of volumes want of this node (VolumeTask in node.proto), and puts the results into the node's status.
 *
 * Nothing is kept on disk: each task can be repeated, and the masters send it until they have stored its result. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_TASKS_H
#define ORCA_AGENT_VOLUMES_VOLUME_TASKS_H

#include "orca-agent/agent.h"

void volume_tasks_open(struct agent *a);
void volume_tasks_close(struct agent *a); /* after Docker's calls have ended; accepts an agent where it is not open */

void volume_tasks_follow(struct agent *a, const Node__DesiredState *desired); /* after the core has it */
void volume_tasks_step(struct agent *a);                                      /* call it when containers or the list of copies have changed */

/* The task that lets a container of a backup or a move mount the copy; borrowed until the next desired state. NULL: there is none. */
const Node__VolumeTask *volume_tasks_permit(const struct agent *a, const char *copy, bool write);
/* Iterates over such tasks of an operation: *at is 0 at first. */
const Node__VolumeTask *volume_tasks_next_permit(const struct agent *a, const char *operation, size_t *at);
/* Iterates over the copies that are still to be deleted. *at starts at 0. */
const char *volume_tasks_next_removal(const struct agent *a, size_t *at);

#endif
