/* Work on this machine's packages: the masters' orders for orca-update, and what it says of them (common/packages/package_order.h).
 * Threads: the loop's. */
#ifndef ORCA_AGENT_NODE_PACKAGES_H
#define ORCA_AGENT_NODE_PACKAGES_H

#include "orca-agent/context.h"

struct packages *packages_open(struct agent_context *agent);
void packages_close(struct packages *p);

/* Answers the call once the order is written. */
void packages_change(struct packages *p, const Node__ChangePackages *what, struct bus_call *call);
/* Answers the call when orca-update has searched the repository. */
void packages_find(struct packages *p, const Node__FindVersion *what, struct bus_call *call);

#endif
