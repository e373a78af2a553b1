/* The nftables table that leads the addresses of services to their instances, as text.
 *
 *   a new connection of this node's containers to a service     is
 *   with endpoints                                              translated to each of them in turn
 *   whose only instance is being replaced                       dropped: the client repeats it until the successor is ready
 *   without endpoints, or to an address of no service           refused
 *
 * At the address of a role, only the first packet of a TCP connection is translated: any other that the kernel does not know gets a reset.
 *
 * Whether the client may reach the endpoint is judged after that, like any other connection (network/firewall.h). Each service has a chain, so that a
 * change costs the same however many there are. Threads: pure functions. */
#ifndef ORCA_AGENT_BALANCER_BALANCER_RULES_H
#define ORCA_AGENT_BALANCER_BALANCER_RULES_H

#include "common/buf.h"
#include "orca-agent/balancer/balanced.h"
#include "orca-agent/network/device_names.h"

#define BALANCER_CHAIN "prerouting"
#define BALANCER_MAP "services"

struct balancer_table {
  char name[32];                     /* of the family ip */
  char bridges[NETWORK_DEVICE_SIZE]; /* of the containers, as a pattern */
  bool masquerades;                  /* there is no private network, whose rules do it where it is needed */
};

/* Append the commands of one transaction. The first replaces the table; without a range it deletes it. */
void balancer_write_all(const struct balancer_table *table, const struct balanced *wanted, struct buf *to);
void balancer_write_changes(const struct balancer_table *table, const struct balanced *before, const struct balanced *wanted, struct buf *to);

#endif
