/* This node's part of the private network that connects the containers of all nodes: keeps the kernel's links, routes and firewall rules as the
 * masters' last message wants them, and reports to the core what is set up.
 *
 * Everything is compared at each change that the kernel reports, and every 10 s; only what differs is changed. The message is kept in
 * STATE_DIR/agent/overlay, so that a node that starts without a master is protected before its containers start. Nothing is removed when the agent
 * ends. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_NETWORK_H
#define ORCA_AGENT_NETWORK_NETWORK_H

#include "orca-agent/context.h"

struct addresses;
struct wireguard;

/* Also sets up what the last message wanted. */
struct network *network_open(struct agent_context *agent, struct addresses *addresses, struct wireguard *wireguard);
void network_close(struct network *network); /* takes NULL */
/* Takes in what a desired state says about the private network. Call it before the core gets the state, which may have instances for it. */
void network_desired(struct network *network, const Node__DesiredState *desired);

/* Returns whether the first setup is still running. Until it has ended, containers on the private network would have no firewall. */
bool network_is_pending(const struct network *network);

/* Puts the bridge of a build's steps under the containers' rules, until some time after network_release_builds(). Not for good: other programs'
 * containers are on that bridge too. Does nothing in a cluster without a private network. Returns 0 when the rules apply, and 1 when `guarded` is
 * called later. network_release_builds() cancels that call. */
typedef void network_guard_fn(void *arg, const struct err *err); /* err: NULL when the rules apply */
int network_guard_builds(struct network *network, const char *bridge, bool v6, network_guard_fn *guarded, void *arg, struct err *err);
void network_release_builds(struct network *network);

#endif
