/* Answers the proxies' CheckVisitor calls. Threads: the loop's. */
#ifndef ORCA_APISERVER_TEAM_VISITOR_RPC_H
#define ORCA_APISERVER_TEAM_VISITOR_RPC_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

struct api;

/* Replies after a read barrier, so that a lagging or isolated master never admits a session that has ended. Copies `check`. */
void visitor_rpc_check(struct api *api, struct bus_call *call, const Node__CheckVisitor *check);

#endif
