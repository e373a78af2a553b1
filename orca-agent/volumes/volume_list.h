/* The copies of volumes that this node's Docker has, in the node's status (NodeStatus.storage).
 *
 * The masters take a copy that is missing there for gone. So the status has only what Docker has listed, and one list is asked for at a time: it
 * never goes back to an older state. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_LIST_H
#define ORCA_AGENT_VOLUMES_VOLUME_LIST_H

#include "orca-agent/volumes/volume_context.h"

void volume_list_open(struct volume_context *ctx);
void volume_list_close(struct volume_context *ctx); /* after Docker's calls have ended; accepts an agent where it is not open */

/* Asks Docker again. Returns the number of a list that begins after this call. */
uint64_t volume_list_refresh(struct volume_context *ctx);
uint64_t volume_list_number(const struct volume_context *ctx);  /* of the newest list that has arrived */
void volume_list_follow_containers(struct volume_context *ctx); /* call it when containers have come or gone */
bool volume_list_has(const struct volume_context *ctx, const char *copy);

#endif
