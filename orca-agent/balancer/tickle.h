/* A TCP packet that makes one side of a connection speak.
 *
 * A reset counts only with the exact sequence number, which the kernel's list of connections does not tell. But a socket answers a packet that does
 * not fit with an acknowledgement (RFC 9293, 3.10.7.4; RFC 5961, 4.2), and whoever refuses that has the number. Threads: pure functions. */
#ifndef ORCA_AGENT_BALANCER_TICKLE_H
#define ORCA_AGENT_BALANCER_TICKLE_H

#include <netinet/ip.h>
#include <netinet/tcp.h>

#include "orca-agent/balancer/flows.h"

struct tickle {
  struct iphdr ip; /* without its checksum, which the kernel fills in */
  struct tcphdr tcp;
};

/* flags: TH_ACK or TH_SYN. */
struct tickle tickle_make(struct flow_end from, struct flow_end to, uint8_t flags, uint32_t sequence);

#endif
