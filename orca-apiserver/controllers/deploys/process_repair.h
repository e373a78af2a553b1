/* Keeps each process group on one image and environment. If a child fails with the parent's new revision, the whole group is rolled back. If the
 * parent has gone to another revision without its children, they follow. Threads: the loop's; no I/O. */
#ifndef ORCA_APISERVER_CONTROLLERS_DEPLOYS_PROCESS_REPAIR_H
#define ORCA_APISERVER_CONTROLLERS_DEPLOYS_PROCESS_REPAIR_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/record_writer.h"

enum process_repair {
  PROCESS_REPAIR_NONE,
  PROCESS_REPAIR_LATER, /* one is due, but must wait for a key rotation */
  PROCESS_REPAIR_ADDED, /* txn has the repair of one group, and must get no other changes of services or deploys */
};

enum process_repair process_repair(struct record_writer *writer, const struct keyring *ring, struct storec_txn *txn);

#endif
