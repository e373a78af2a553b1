/* The records of node and floating IP drills. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_DRILLS_H
#define ORCA_APISERVER_STATE_OPERATIONS_DRILLS_H

#include "orca-apiserver/state/operations/operation.h"

#define DRILL_ADDRESS_MS 10000u /* for which the holder releases the floating IP */

/* Returns the ready node that last reported holding the floating IP, or NULL. */
const char *floating_ip_holder(const struct api_cache *cache, const char *ip);
/* Call it when a user drains or undrains a node, so that a running drill leaves the node in that state. Returns whether it added to txn. */
bool drill_keep_drain(const struct api_cache *cache, const char *node, bool drain, struct storec_txn *txn);

#define DRILL_REASON_MAX 512
/* The scheduler does not know about drills, and advises undraining their node. Returns reason, or `out` with the drill in place of that advice. */
const char *drill_amend_reason(const struct api_cache *cache, const char *reason, char out[DRILL_REASON_MAX]);

#endif
