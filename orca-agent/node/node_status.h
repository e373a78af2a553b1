/* The node's reported status: capacity, versions and Docker's state. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_NODE_STATUS_H
#define ORCA_AGENT_NODE_NODE_STATUS_H

#include "orca-agent/context.h"

void agent_node_status_init(struct agent_context *agent);
void agent_node_status_check_reboot(struct agent_context *agent);
void agent_node_status_fini(struct agent_context *agent);

#endif
