/* Requests for reboots and updates, in the records of the nodes (Node.reboot). The controller of maintenance carries them out.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_NODE_MAINTENANCE_H
#define ORCA_APISERVER_NODE_MAINTENANCE_H

#include "orca-apiserver/state/record_writer.h"

/* Whether something is done with the node, or will be. */
bool reboot_under_way(Model__RebootState state);
/* Adds the request to the transaction, which also drains the node. The node must exist. by: a token's name, or "[maintenance]". */
void reboot_request(const struct record_writer *writer, const char *name, const char *by, Model__NodeWork work, struct storec_txn *txn);

/* [update] channel. Borrowed from the cache. */
const char *update_channel(const struct api_cache *cache);
/* Lets all nodes wait for this version of orca. actor: of the event; by: a token's name, or "[update]". Returns 0, 1 when all nodes have the
 * version, or -1. */
int update_request(struct record_writer *writer, const char *actor, const char *version, const char *by, struct storec_txn *txn, struct err *err);

#endif
