/* Gives the list of masters to the agent and the proxy of every node, and finds out which of them have not saved it. Threads: the loop's. */
#ifndef ORCA_APISERVER_MASTERS_DELIVERY_H
#define ORCA_APISERVER_MASTERS_DELIVERY_H

#include "orca-apiserver/rest/api.h"

/* missed: its keys are the names of the nodes; borrowed. */
typedef void masters_delivered_fn(void *arg, const struct api_smap *missed);
/* Calls `done` once, within seconds, possibly before it returns. except: a node that is left out. */
void masters_deliver(struct api *api, const char *except, masters_delivered_fn *done, void *arg);

#endif
