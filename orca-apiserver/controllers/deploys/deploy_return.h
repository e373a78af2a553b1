/* Takes an atomic deploy back: its services get their last good revisions, new ones are removed, and removed ones stay. Routes go back as they came,
 * without a gap. What can't return gets a note in the record. Threads: the loop's; it only adds to a transaction. */
#ifndef ORCA_APISERVER_DEPLOY_RETURN_H
#define ORCA_APISERVER_DEPLOY_RETURN_H

#include "orca-apiserver/state/record_writer.h"

/* deploy: a copy of the record, which is changed; the caller puts it. */
void deploy_return(struct record_writer *writer, Model__Deploy *deploy, struct storec_txn *txn);

#endif
