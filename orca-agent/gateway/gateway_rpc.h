/* The connections to the masters' node gateways (node.proto): receives the desired state from one master and reports to it, and
 * passes on the calls of all. Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_GATEWAY_RPC_H
#define ORCA_AGENT_GATEWAY_GATEWAY_RPC_H

#include "orca-agent/context.h"

struct usage;

/* Each function gets agent_context.host. Messages are borrowed. */
struct gateway_ops {
  void (*desired)(void *host, Node__DesiredState *desired);
  void (*targets)(void *host, const Node__ServiceTargets *targets);
  void (*call)(void *host, struct bus_conn *conn, struct bus_call *call, const Node__Call *request); /* answers it, now or later */
  void (*alone)(void *host, bool alone); /* whether no master confirms this node's reports */
  void (*can_report)(void *host);        /* calls gateway_flush() once the subsystems are up to date */
};

struct gateway *gateway_open(struct agent_context *agent, struct usage *usage, const struct gateway_ops *gateway_ops, struct err *err);
void gateway_close(struct gateway *g);
/* Sends a report if there is something to report, the connection is up and no report is in flight. */
void gateway_flush(struct gateway *g);

struct bus_conn *gateway_for_call(const struct gateway *g); /* for bus_call() to a master */

/* Tells all masters that a node does not answer. */
void gateway_report_failed_node(const struct gateway *g, const char *node);
/* Tells all masters which version of the service targets is in the kernel. Returns false if it has to be called again. */
bool gateway_ack_targets(struct gateway *g, uint64_t version);

#endif
