/* Takes the checkpoints that waiting revisions need (common/spec/rollout/checkpoint_gate.h), and deletes obsolete ones.
 *
 * Services with separate data get separate checkpoints. Those of a project start together, and succeed or fail together. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_CHECKPOINTS_CHECKPOINT_ROUND_H
#define ORCA_APISERVER_CONTROLLERS_CHECKPOINTS_CHECKPOINT_ROUND_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/record_writer.h"

/* Adds the next step of one project to txn. Returns whether any revision or checkpoint is still waiting. */
bool checkpoint_round(struct record_writer *writer, const struct keyring *ring, struct storec_txn *txn);

#endif
