/* What the node's own checks have found, as part of its reported status. A fault keeps new instances away and moves others: report one only after
 * a check has failed for some seconds. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_FAULTS_H
#define ORCA_AGENT_NODE_FAULTS_H

#include "orca-agent/context.h"

/* peer: the other node of FAULT_PATH, else "". text continues "node NAME: ". Copies the texts; costs nothing if the fault is reported already. */
void node_fault_set(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy);
/* peer NULL: all faults of this kind. */
void node_fault_clear(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer);
void node_faults_fini(struct agent_context *agent);

#endif
