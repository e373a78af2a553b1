/* Logs the changes of a node's faults, so that the last line about a fault always describes its state: failed, recovered or flapping. The changes of
 * a flapping fault are only counted, and its state is logged once it is stable. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_FAULT_LOG_H
#define ORCA_AGENT_NODE_FAULT_LOG_H

#include "orca-agent/context.h"

/* holds: the fault has appeared or has a new text; otherwise it has cleared. Copies what it needs. */
void fault_log_change(struct agent_context *agent, const Model__NodeFault *fault, bool holds);
void fault_logs_fini(struct agent_context *agent);

#endif
