/* The removal of a service by a deploy. One that is still needed becomes `leaving` and runs on; controllers/deploys/ deletes it later.
 *
 * A service that must stop before its successor starts is deleted at once, because the agent delays a successor only for the containers of a
 * deleted service. A failed atomic deploy creates the service again from its Removed record. Threads: the loop's. */
#ifndef ORCA_APISERVER_REMOVAL_H
#define ORCA_APISERVER_REMOVAL_H

#include "orca-apiserver/state/handovers.h"
#include "orca-apiserver/state/record_writer.h"

enum removal_mode {
  REMOVAL_NOW,
  REMOVAL_RESTORABLE, /* now, keeping the last good revision and its images until removal_forget() */
  REMOVAL_LATER,
};

/* Whether `next` needs a volume or port of `old`. */
bool removal_excludes(const Model__ServiceSpec *old, const Model__ServiceSpec *next);
/* Whether it runs on: until its routes are handed over, or until an atomic deploy has succeeded. It does not where one of `changes` could not start
 * beside it. */
bool removal_waits(const struct api_cache *cache, const Model__Service *service, const Model__Handovers *handovers,
                   const struct service_change *changes, size_t count, bool atomic);
/* mod: of the service. removed_ms: the same for all of a deploy, which `orcactl undo` brings back together. actor and why are for the event. */
void removal_put(struct record_writer *writer, const Model__Service *service, uint64_t mod, enum removal_mode mode, int64_t removed_ms,
                 const char *actor, const char *why, struct storec_txn *txn);

/* Returns the record of the service if the entry's deploy has deleted it at once, and no service has its name now. Else NULL. */
const Model__Removed *removal_find(const struct api_cache *cache, const Model__DeployedService *entry);
/* Creates the service again, and returns the number of its revision. The number is new, because instances of the former one may still be stopping. */
uint64_t removal_restore(struct record_writer *writer, const Model__Removed *removed, const char *actor, struct storec_txn *txn);
/* Deletes what REMOVAL_RESTORABLE has kept beyond the Removed record. */
void removal_forget(const struct api_cache *cache, const Model__DeployedService *entry, struct storec_txn *txn);

#endif
