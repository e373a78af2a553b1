/* Reverts an atomic deploy: its services get their last good revisions, new ones are removed, and removed ones stay or are created again.
 * Routes are reverted too. Anything that cannot be reverted gets a note in the record. Threads: the loop's; it only adds to a transaction. */
#ifndef ORCA_APISERVER_DEPLOY_RETURN_H
#define ORCA_APISERVER_DEPLOY_RETURN_H

#include "orca-apiserver/state/record_writer.h"

/* deploy: a copy of the record, which is changed; the caller puts it. */
void deploy_return(struct record_writer *writer, Model__Deploy *deploy, struct storec_txn *txn);
/* Call for each service when any deploy ends. It finishes the entry of a service that was deleted so that its successor could start. */
void deploy_return_end(const struct api_cache *cache, const Model__Deploy *deploy, Model__DeployedService *entry, struct storec_txn *txn);

#endif
