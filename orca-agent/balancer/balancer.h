/* Keeps the kernel's rules for the addresses of services as the masters' targets want them (balancer_rules.h), and tells the masters which version it
 * has, since an instance stops only when no node sends it new connections.
 *
 * After any nftables change on the node, the table is verified (network/table_summary.h) and replaced if another program has modified it.
 *
 * The rules stay when the agent ends. The targets are kept in STATE_DIR/agent/targets, for a start without a master. The node leaves out instances on
 * nodes that it does not reach; while no master answers also its own that are not ready, and those of nodes that gossip has found dead.
 * A role it takes from its own instances at once, and it ends the connections to those that have lost one or were replaced (resets.h).
 * Threads: the loop's. */
#ifndef ORCA_AGENT_BALANCER_BALANCER_H
#define ORCA_AGENT_BALANCER_BALANCER_H

#include "orca-agent/context.h"
#include "orca-agent/gossip/gossip.h"

/* Returns false if it has to be called again. version 0: none is in the kernel. */
typedef bool balancer_ack_fn(void *arg, uint64_t version);
struct balancer *balancer_open(struct agent_context *agent, struct gossip *gossip, balancer_ack_fn *ack, void *arg); /* after network_open() */
void balancer_close(struct balancer *b);                                                                             /* takes NULL */

void balancer_take(struct balancer *b, const Node__ServiceTargets *message);
void balancer_set_alone(struct balancer *b, bool alone);
/* Call it at the end of each round: it changes the kernel once for all messages of the round. */
void balancer_follow(struct balancer *b);
/* Returns whether the saved targets are still being loaded after a reboot. Containers that start earlier would not reach services. */
bool balancer_is_pending(const struct balancer *b);
bool balancer_has_service(const struct balancer *b, const char *project, const char *name);
/* Whether services of the cluster have addresses, as far as this node has heard. */
bool balancer_has_addresses(const struct balancer *b);

#endif
