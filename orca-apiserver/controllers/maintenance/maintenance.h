/* Carries out node_reboot.h on the leading master: by [maintenance], and for `orcactl node reboot`.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_MAINTENANCE_H
#define ORCA_APISERVER_MAINTENANCE_MAINTENANCE_H

#include "orca-apiserver/rest/api.h"

/* For the leader, every few seconds. */
void maintenance_advance(struct api *api);

/* Adds the reboot of the request's node to the transaction. Returns what api_write.build returns. */
int maintenance_reboot(struct api_write *w, struct storec_txn *txn, struct err *err);

#endif
