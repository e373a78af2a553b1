/* The copies of volumes that this node's Docker has, in the node's status (NodeStatus.storage).
 *
 * The masters take a copy that is missing there for gone. So the status has only what Docker has listed, and one list is asked for at a time: it
 * never goes back to an older state. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_LIST_H
#define ORCA_AGENT_VOLUMES_VOLUME_LIST_H

#include "orca-agent/agent.h"

void volume_list_open(struct agent *a);
void volume_list_close(struct agent *a); /* after Docker's calls have ended; accepts an agent where it is not open */

/* Asks Docker again. Returns the number of a list that begins after this call. */
uint64_t volume_list_refresh(struct agent *a);
uint64_t volume_list_number(const struct agent *a);  /* of the newest list that has arrived */
void volume_list_follow_containers(struct agent *a); /* call it when containers have come or gone */
bool volume_list_has(const struct agent *a, const char *copy);

#endif
