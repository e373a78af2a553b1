/* Keeps disk and network faults visible after a restart of the agent, until their checks have a result.
 *
 * The cause may have been fixed in the meantime, so these faults are reported as FAULT_UNKNOWN, which no release uses to move instances or to route
 * requests. They are saved in RUN_DIR/node-faults, which is writable when the disks are full and does not survive a reboot. Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_EARLIER_FAULTS_H
#define ORCA_AGENT_NODE_EARLIER_FAULTS_H

#include "orca-agent/context.h"

/* Maximum lifetime of an earlier fault, in case its check no longer runs. A network check needs about 16 s to fail. */
#define EARLIER_FAULTS_TTL (30 * NS_PER_SEC)

/* Adds the saved faults to agent->node, which must have none yet. The other functions do nothing before this call. */
void earlier_faults_open(struct agent_context *agent, const char *run_dir);
void earlier_faults_close(struct agent_context *agent); /* keeps the file */

/* Removes the check's earlier fault. Call it when the check has passed or failed again. peer: as for node_fault_set(). */
void earlier_faults_drop(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer);
/* Call it after a change of the faults in agent->node. */
void earlier_faults_save(struct agent_context *agent);

/* Returns whether the fault was restored from before the restart. */
bool fault_is_earlier(const Model__NodeFault *fault);

#endif
