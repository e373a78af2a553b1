/* Requests for reboots and updates, in the records of the nodes (Node.reboot). The controller of maintenance carries them out.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_NODE_MAINTENANCE_H
#define ORCA_APISERVER_NODE_MAINTENANCE_H

#include "common/packages/package_order.h"
#include "orca-apiserver/state/record_writer.h"

/* Whether something is done with the node, or will be. */
bool reboot_under_way(Model__RebootState state);
/* Fails unless the node exists and has a server of its own. */
int reboot_check_node(const struct api_cache *cache, const char *name, struct err *err);
/* Fails if stopping the node would lose quorum because a voter is down. During a short disconnection, or while orca restarts that
 * voter's node, the request is accepted and waits. */
int reboot_check_quorum(const struct api_cache *cache, const char *name, struct err *err);
/* Adds the request to the transaction, which also drains the node. The node must exist. by: a token's name, or "[maintenance]". */
void reboot_request(const struct record_writer *writer, const char *name, const char *by, Model__NodeWork work, struct storec_txn *txn);

/* Copies [update] channel, or else the channel of this master's APT source. Returns `out`. */
const char *update_channel(const struct api_cache *cache, char out[PACKAGE_CHANNEL_MAX]);

struct update_options {
  const char *version;
  const char *actor;  /* of the event */
  const char *by;     /* a token's name, or "[update]" */
  bool may_downgrade; /* otherwise, nodes with a newer version keep it */
};
/* Queues the nodes for this version of orca. Returns 0, 1 if no node needs it, or -1. */
int update_request(struct record_writer *writer, const struct update_options *options, struct storec_txn *txn, struct err *err);

#endif
