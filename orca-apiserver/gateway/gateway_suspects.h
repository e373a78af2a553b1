/* Checks nodes that other agents report as failed, and stores the result as NodeStatus.suspected.
 *
 * The master calls the node's agent and proxy, and the node is suspected only if neither answers in time. So a node can't take another one out of the
 * routes, and neither can a closed UDP port or the restart of an agent. The first answer or report ends the suspicion. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_SUSPECTS_H
#define ORCA_APISERVER_GATEWAY_SUSPECTS_H

#include "orca-apiserver/gateway/gateway_peers.h"
#include "orca-apiserver/gateway/report_batch.h"

struct gw_suspects {
  const struct gw_peers *peers; /* borrowed, like round */
  struct api_report_batch *round;
  struct api_smap checks; /* node → its check in progress */
};

/* An agent has reported the node. */
void gw_suspects_reported(struct gw_suspects *all, const char *node);
/* If the node is stored as suspected, asks whether it answers again. node NULL: all of them. */
void gw_suspects_recheck(struct gw_suspects *all, const char *node);
void gw_suspects_fini(struct gw_suspects *all);

#endif
