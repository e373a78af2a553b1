/* Streams a copy of the map to a client in chunks, with flow control. Threads: the loop's. */
#ifndef ORCA_STORE_RPC_SNAPSHOT_RPC_H
#define ORCA_STORE_RPC_SNAPSHOT_RPC_H

#include "common/bus/bus.h"
#include "orca-store/member/store.h"

/* Creates the copy and sends it. Always answers the call, also on failure. */
void snapshot_rpc_send(struct store *store, struct bus_call *call, const Store__Snapshot *request);

#endif
