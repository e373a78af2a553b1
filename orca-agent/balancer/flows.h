/* The kernel's list of connections. It sends all packets of one where it has sent the first, also datagrams from one port, for as long as they keep
 * coming: so a client that never pauses would stay with an instance that is gone. Threads: any; needs CAP_NET_ADMIN. */
#ifndef ORCA_AGENT_BALANCER_FLOWS_H
#define ORCA_AGENT_BALANCER_FLOWS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct flow_end { /* in host byte order */
  uint32_t address;
  uint16_t port;
};
struct flow {
  struct flow_end client, service; /* as the client sees it */
  struct flow_end peer, endpoint;  /* as the instance does */
  bool is_open;                    /* TCP: it was answered, and one side may still wait for the other */
};

/* Makes the kernel forget the flows of IPPROTO_TCP or IPPROTO_UDP for which `ends` returns true. */
int flows_forget(uint8_t protocol, bool (*ends)(void *arg, const struct flow *flow), void *arg, struct err *err);
/* Calls `each` for the TCP flows. endpoint: unless 0, the kernel may leave out those to other endpoints, which is much faster. */
int flows_list_tcp(uint32_t endpoint, void (*each)(void *arg, const struct flow *flow), void *arg, struct err *err);

#endif
