/* Passes the messages and calls of the masters to the subsystems. Threads: the loop's. */
#ifndef ORCA_AGENT_MASTER_RPC_H
#define ORCA_AGENT_MASTER_RPC_H

#include "orca-agent/gateway/gateway_rpc.h"

extern const struct gateway_ops master_rpc_ops; /* their host is a struct agent */

#endif
