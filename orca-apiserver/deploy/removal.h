/* The removal of a service by a deploy. One that is still needed becomes `leaving` and runs on; controllers/deploys/ deletes it later.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_REMOVAL_H
#define ORCA_APISERVER_REMOVAL_H

#include "orca-apiserver/state/handovers.h"
#include "orca-apiserver/state/record_writer.h"

/* Whether it runs on: until its routes are handed over, or until an atomic deploy has succeeded. It does not where one of `changes` could not start
 * beside it. */
bool removal_waits(const struct api_cache *cache, const Model__Service *service, const Model__Handovers *handovers,
                   const struct service_change *changes, size_t count, bool atomic);
/* mod: of the service. removed_ms: the same for all of a deploy, which `orcactl undo` brings back together. actor and why are for the event. */
void removal_put(struct record_writer *writer, const Model__Service *service, uint64_t mod, bool waits, int64_t removed_ms, const char *actor,
                 const char *why, struct storec_txn *txn);

#endif
