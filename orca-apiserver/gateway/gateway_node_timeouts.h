/* Marks nodes as unreachable when their agent has been disconnected from all masters for [cluster] node_ttl.
 *
 * Every master watches all nodes, and the first that finds one unreachable stores it. Times are the loop's, in ns. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_NODE_TIMEOUTS_H
#define ORCA_APISERVER_GATEWAY_NODE_TIMEOUTS_H

#include <stdint.h>

#include "orca-apiserver/gateway/gateway_peers.h"
#include "orca-apiserver/gateway/report_batch.h"
#include "orca-apiserver/state/smap.h"

struct gw_node_timeouts {
  const struct api *api;        /* borrowed */
  const struct gw_peers *peers; /* connected peers; borrowed */
  struct api_smap nodes;        /* node → struct gw_node_timeout * */
};

void gw_node_timeouts_init(struct gw_node_timeouts *lost, const struct api *api, const struct gw_peers *peers);
void gw_node_timeouts_fini(struct gw_node_timeouts *lost);

/* The heartbeat that daemons are offered; 0 in a cluster of up to 500 nodes. */
uint32_t gw_long_heartbeat_ms(const struct api *api);

/* Each returns the time of the next check; INT64_MAX: none needed. */

/* Starts the timeout of a node whose agent, or last other daemon, has disconnected from this or another master: [cluster] node_ttl. */
int64_t gw_node_timeouts_start(struct gw_node_timeouts *lost, const char *node);
/* The same for every node that is ready in the store and whose agent is not connected: at least `grace`. */
int64_t gw_node_timeouts_start_absent(struct gw_node_timeouts *lost, int64_t grace);
/* Restarts a node's timeout with a grace period of GW_LINKS_TTL when its status changes to ready. Its /node-links record is written in a separate
 * transaction, which can be delayed or lost. Does nothing if the cluster has only one master. `old` and `now` may be NULL. */
int64_t gw_node_timeouts_follow_status(struct gw_node_timeouts *lost, const Model__NodeStatus *old, const Model__NodeStatus *now);
/* Adds the nodes whose timeout has expired to the batch, as unreachable. */
int64_t gw_node_timeouts_check(struct gw_node_timeouts *lost, struct api_report_batch *round);

#endif
