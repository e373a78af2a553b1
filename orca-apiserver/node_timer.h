/* Runs the rebalancer and the nodes' maintenance on the leading master: every ten seconds, and soon after a change of nodes or settings.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_NODE_TIMER_H
#define ORCA_APISERVER_NODE_TIMER_H

#include "orca-apiserver/rest/api.h"

void node_timer_open(struct api *api);
void node_timer_changed(struct worker *timer, enum api_kind kind); /* call it for each change of the cache; accepts NULL */

#endif
