/* Watches over the bus: each gets what it asked for as its credit allows; one that lags is led through history, one that takes nothing is cut.
 * What it lags behind is in the map's history, so a slow client costs no memory.
 *
 * Ownership: a call that watch_rpc_start() was given is answered from here until it ends. Threads: the loop's. */
#ifndef ORCA_STORE_RPC_WATCH_RPC_H
#define ORCA_STORE_RPC_WATCH_RPC_H

#include <stdbool.h>
#include <stddef.h>

#include "common/bus/bus.h"
#include "orca-store/rpc/acl.h"
#include "orca-store/member/store.h"

struct watch_rpc;

/* loop and store are borrowed and must outlive it. */
struct watch_rpc *watch_rpc_new(struct loop *loop, struct store *store);
void watch_rpc_free(struct watch_rpc *rpc); /* ends every watch with ERR_UNAVAILABLE */
size_t watch_rpc_count(const struct watch_rpc *rpc);

/* Fails with ERR_INVALID, ERR_DENIED, ERR_COMPACTED or ERR_BUSY (too many watches). */
int watch_rpc_check(struct watch_rpc *rpc, enum acl_role role, const Store__WatchRequest *q, struct err *err);
/* q must have passed watch_rpc_check(). */
void watch_rpc_start(struct watch_rpc *rpc, struct bus_call *call, const Store__WatchRequest *q);
/* Call it from store_ops.changed: sends new revisions to the watches. */
void watch_rpc_changed(struct watch_rpc *rpc, bool compacted);

#endif
