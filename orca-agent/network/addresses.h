/* The shared addresses of [[address]] that this node may have: speaks with the other nodes' agents (UDP, [ports] gossip), takes and gives back. Needs
 * no master. An address stays when the agent ends, and is given back if another node has taken it meanwhile. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_ADDRESSES_H
#define ORCA_AGENT_NETWORK_ADDRESSES_H

#include <limits.h>

#include "orca-agent/context.h"
#include "orca-agent/gossip/gossip.h"

struct addresses *addresses_open(struct agent_context *agent, struct gossip *gossip);
void addresses_close(struct addresses *addresses); /* takes NULL */
/* overlay: has the nodes and the addresses; NULL: none. Copies what it needs. */
void addresses_follow(struct addresses *addresses, const Node__Overlay *overlay);
/* For a drill: this node can't have the address for a while. -1: it doesn't have it now. */
int addresses_step_back(struct addresses *addresses, const char *ip, int64_t ns, struct err *err);
/* Writes the normalized path of the hook, which is next to the key directory: /etc/orca/address-hook. */
void addresses_hook_path(const char *key_dir, char out[PATH_MAX]);

#endif
