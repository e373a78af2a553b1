/* What agents are told to do with their machines. All orders may be repeated. Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_NODE_ORDERS_H
#define ORCA_APISERVER_MAINTENANCE_NODE_ORDERS_H

#include "orca-apiserver/rest/api.h"

void order_reboot(const struct api *api, const char *node);
/* By the node's record; confirm: the node works with its new packages, which stay. */
void order_packages(const struct api *api, const Model__Node *node, bool confirm);

/* version: NULL when err says why nothing was found. Borrowed. */
typedef void order_found_fn(void *arg, const Node__Version *version, const struct err *err);
/* Asks an agent for the newest version in a channel of its package repository. Calls found once, in any case. */
void order_search(const struct api *api, const char *node, const char *channel, order_found_fn *found, void *arg);

#endif
