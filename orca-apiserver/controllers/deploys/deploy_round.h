/* One step of all open deploys, as one transaction: routes change hands, records get their results, atomic deploys return, and leaving services
 * are deleted. Everything follows from the cache, so any master may make the step, and the transaction of a second one conflicts.
 * Threads: the loop's; no I/O. */
#ifndef ORCA_APISERVER_DEPLOY_ROUND_H
#define ORCA_APISERVER_DEPLOY_ROUND_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/stats.h"

/* What is not in the store: times without progress, and the proxies' counters when a deploy was first seen. Begins zeroed. */
struct deploy_memory {
  struct api_smap deploys;
  size_t followed; /* services in open deploys and handovers; 0: only a new deploy gives the next round something to do */
};
void deploy_memory_fini(struct deploy_memory *memory);

/* txn stays empty when there is nothing to store. clock_ms: of a clock that is never set. */
void deploy_round(struct record_writer *writer, const struct keyring *ring, const struct api_stats *stats, struct deploy_memory *memory,
                  int64_t clock_ms, struct storec_txn *txn);

#endif
