/* What agents are told to do with their machines. All orders may be repeated. Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_NODE_ORDERS_H
#define ORCA_APISERVER_MAINTENANCE_NODE_ORDERS_H

#include "orca-apiserver/controllers/controller.h"

void order_reboot(const struct controller_context *ctx, const char *node);
/* By the node's record; confirm: the node works with its new packages, which stay. */
void order_packages(const struct controller_context *ctx, const Model__Node *node, bool confirm);

#endif
