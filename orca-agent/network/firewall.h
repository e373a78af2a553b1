/* The rules of the private network on this node, as nftables text.
 *
 *   from                        to                                            is
 *   a container                 containers of its networks, on every node     allowed, also by their service's address
 *                               other containers                              refused, but for published ports
 *                               orca's daemons, the metadata service          refused
 *                               UDP and TCP 53 of its node's own address      allowed, up to a rate for each container
 *                               all else: the nodes' other ports, outside     allowed; outside sees the node's address
 *   a step of a build           orca's daemons, the metadata service          refused, as for all on Docker's own bridge while it runs
 *   a node's own address        containers (proxies and probes)               allowed
 *                               other nodes' own addresses                    refused, but for ICMP
 *   outside                     published ports                               allowed
 *                               containers                                    refused
 *                               the VXLAN port                                refused, but for members
 *
 * With [overlay] ipv6 a second table, of the family ip6, says the same for the containers' IPv6 addresses.
 * They change with nodes, the configuration, builds and sets of networks, never with containers: an address says to which networks it belongs.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_FIREWALL_H
#define ORCA_AGENT_NETWORK_FIREWALL_H

#include "common/buf.h"
#include "common/spec/node_config.h"
#include "orca-agent/network/network_plan.h"

#define FIREWALL_NAME_SIZE 16
#define FIREWALL_CHAIN "forward"          /* the one that keeps networks apart */
#define FIREWALL_CLIENT_CHAIN "client_ip" /* needs client_ip_rule_insert() */

/* "orca-CLUSTER8": the table, of the family ip, and that of the family ip6. */
void firewall_name(const char *cluster_id, char out[FIREWALL_NAME_SIZE]);
/* Appends the commands that replace the tables in one transaction. api_is_open: the API's port serves the outside here. */
void firewall_write(const struct network_plan *plan, const char *cluster_id, const struct node_config *config, bool api_is_open, struct buf *to);
/* Chains of a table that lead OVERLAY_NAMES_ONLY to the proxy. proxy: its address; NULL: that of the bridge. */
void firewall_write_names_only(const char *bridges, const char *proxy, struct buf *to);

#endif
