/* Does what the records of volumes want of this node (VolumeTask in node.proto), and puts the results into the node's status.
 *
 * Nothing is kept on disk: each task can be repeated, and the masters send it until they have stored its result. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_TASKS_H
#define ORCA_AGENT_VOLUMES_VOLUME_TASKS_H

#include "orca-agent/volumes/volume_context.h"

void volume_tasks_open(struct volume_context *ctx);
void volume_tasks_close(struct volume_context *ctx); /* after Docker's calls have ended; accepts an agent where it is not open */

void volume_tasks_follow(struct volume_context *ctx, const Node__DesiredState *desired); /* after the core has it */
void volume_tasks_step(struct volume_context *ctx); /* call it when containers or the list of copies have changed */

/* The task that lets a container of a backup or a move mount the copy; borrowed until the next desired state. NULL: there is none. */
const Node__VolumeTask *volume_tasks_permit(const struct volume_context *ctx, const char *copy, bool write);
/* Iterates over such tasks of an operation: *at is 0 at first. */
const Node__VolumeTask *volume_tasks_next_permit(const struct volume_context *ctx, const char *operation, size_t *at);
/* Iterates over the copies that are still to be deleted. *at starts at 0. */
const char *volume_tasks_next_removal(const struct volume_context *ctx, size_t *at);

#endif
