/* Checks of this node for `orcactl doctor`: clock, disks, limits, sockets, keys, and Docker's configuration.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_DIAGNOSE_H
#define ORCA_AGENT_NODE_DIAGNOSE_H

#include <jansson.h>

#include "common/doctor/doctor.h"
#include "orca-agent/agent.h"

#define DIAGNOSE_PORTS 4096u

/* Answers the call (Reply.diagnosis) after Docker has answered, or after a timeout. */
void diagnose(struct agent *a, struct bus_call *call);

/* Exported for tests: evaluates GET /info and GET /version; either may be NULL. */
void diagnose_docker(struct doctor_report *report, const json_t *info, const json_t *version, const char *error);
/* Writes the host ports of all assigned instances to list. Returns how many there are. */
size_t diagnose_ports(const struct agent_core *core, struct doctor_port *list, size_t size);

#endif
