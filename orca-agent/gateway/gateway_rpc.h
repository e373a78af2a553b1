/* The connections to the masters' node gateways (node.proto): receives the desired state from one master and reports to it, and
 * answers the calls of all. Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_GATEWAY_RPC_H
#define ORCA_AGENT_GATEWAY_GATEWAY_RPC_H

#include "orca-agent/agent.h"

struct gateway *gateway_open(struct agent *a, struct err *err);
void gateway_close(struct gateway *g);
/* Sends a report if there is something to report, the connection is up and no report is in flight. */
void gateway_flush(struct gateway *g);

struct bus_conn *gateway_for_call(const struct gateway *g); /* for bus_call() to a master */

/* Tells all masters that a node does not answer; a gossip_failed_fn. */
void gateway_report_failed_node(void *agent, const char *node);
/* A balancer_ack_fn: tells all masters. */
bool gateway_ack_targets(struct agent *a, uint64_t version);

#endif
