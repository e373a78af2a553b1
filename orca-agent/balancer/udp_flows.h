/* The kernel sends all datagrams from one port of a client where it has sent the first, for as long as they keep coming: so a client that never
 * pauses would stay with an instance that is gone. Threads: any; needs CAP_NET_ADMIN. */
#ifndef ORCA_AGENT_BALANCER_UDP_FLOWS_H
#define ORCA_AGENT_BALANCER_UDP_FLOWS_H

#include "common/err.h"
#include "orca-agent/balancer/balanced.h"

/* Makes the kernel forget the flows to addresses of `before` that lead where `now` does not. */
int udp_flows_forget(const struct balanced *before, const struct balanced *now, struct err *err);

#endif
