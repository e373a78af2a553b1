/* Checks of this node for `orcactl doctor`: clock, disks, limits, sockets, keys, and Docker's configuration.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_DIAGNOSE_H
#define ORCA_AGENT_NODE_DIAGNOSE_H

#include <jansson.h>

#include "common/doctor/doctor.h"
#include "orca-agent/context.h"
#include "orca-agent/gossip/gossip.h"

#define DIAGNOSE_PORTS 4096u

/* Answers the call (Reply.diagnosis) after Docker has answered, or after a timeout. */
void diagnose(struct agent_context *agent, struct gossip *gossip, struct bus_call *call);

#endif
