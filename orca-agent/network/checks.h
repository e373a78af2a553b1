/* Runs the node's checks of the network (check_core.h), and reports their faults.
 *
 * Their packets enter the kernel through a TUN device that is named like a bridge of containers. So they pass the same routes and the same input and
 * forward rules as a container's, and need no other right than CAP_NET_ADMIN. The device ends with the agent. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_CHECKS_H
#define ORCA_AGENT_NETWORK_CHECKS_H

#include "orca-agent/context.h"
#include "orca-agent/network/network_plan.h"
#include "orca-agent/network/rtnetlink.h"

struct checks *checks_open(struct agent_context *agent);
void checks_close(struct checks *checks); /* takes NULL */

/* Call it after the plan was carried out. A machine without TUN devices gets a warning in the log, and no checks of names and paths. */
void checks_set_up(struct checks *checks, const struct network_plan *plan, struct rtnetlink *rtnetlink, const struct kernel_state *has);
/* Call it after each comparison. wanted: borrowed until the next call; NULL: there is no private network. error: NULL after a success. */
void checks_follow(struct checks *checks, const Node__Overlay *wanted, const struct agent_overlay *overlay, const struct err *error);

#endif
