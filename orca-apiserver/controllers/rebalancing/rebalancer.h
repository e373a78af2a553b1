/* Applies rebalance.h: by itself on the leading master when [rebalance] is enabled, and when somebody asks. A move is written into its service's
 * record (Service.move), and the scheduler replaces the instance.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_REBALANCE_REBALANCER_H
#define ORCA_APISERVER_REBALANCE_REBALANCER_H

#include "orca-apiserver/rest/api.h"

/* For the leader, every few seconds. */
void rebalancer_look(struct api *api);

#endif
