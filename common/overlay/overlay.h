/* Addresses of the private network that connects the containers of all nodes.
 *
 * [overlay] subnet, IPv4, is divided evenly: OVERLAY_NODES slices, one for each node, each with OVERLAY_NETWORKS subnets, one for each network of
 * containers. So a container's address says which node it runs on and which network it belongs to, on every node and without a table of containers.
 * Index 0 is never given to a node or network: the first addresses of a node's slice are the node's own. Pure functions; addresses are in host byte
 * order. */
#ifndef ORCA_OVERLAY_H
#define ORCA_OVERLAY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define OVERLAY_SUBNET "10.64.0.0/11" /* the default */
#define OVERLAY_NODES 32u             /* index 0 is reserved */
#define OVERLAY_NETWORKS 256u         /* likewise */
#define OVERLAY_PREFIX_MIN 8u
#define OVERLAY_PREFIX_MAX 14u /* leaves 5 bits for the containers of a network on a node */
#define OVERLAY_SERVICES 4096u /* addresses of services that fit into the smallest subnet; index 0 is reserved */
#define OVERLAY_UDP_PORT 6885u /* VXLAN */
#define OVERLAY_WIREGUARD_PORT 6886u
/* The first DNS server of a container that has servers of its own. The kernel marks queries to it with this DSCP, one for local use, and passes them
 * to the proxy. That refuses all names but those of services, so that Docker asks the next server. */
#define OVERLAY_NAMES_ONLY "169.254.53.53"
#define OVERLAY_NAMES_ONLY_DSCP 3u

struct overlay_range {
  uint32_t address;
  unsigned prefix;
};

static inline bool overlay_range_has(struct overlay_range range, uint32_t address) { /* its prefix is not 0 */
  return (address ^ range.address) >> (32 - range.prefix) == 0;
}

/* Parses [overlay] subnet; NULL or "": the default. Fails unless it is a private or shared IPv4 range with a valid prefix and no bits after it. */
int overlay_parse(const char *subnet, struct overlay_range *ret, struct err *err);
/* "10.65.0.0/16" */
void overlay_print(struct overlay_range range, char out[20]);
void overlay_print_address(uint32_t address, char out[16]);

struct overlay_range overlay_node_slice(struct overlay_range subnet, uint32_t node);
/* The node's own address in its slice. */
uint32_t overlay_node_address(struct overlay_range subnet, uint32_t node);
/* Its address inside of WireGuard, in the slice of no node. */
uint32_t overlay_tunnel_address(struct overlay_range subnet, uint32_t node);
struct overlay_range overlay_network(struct overlay_range subnet, uint32_t node, uint32_t network);
/* The addresses of services: the upper half of the slice of no node. */
struct overlay_range overlay_service_range(struct overlay_range subnet);

/* Which node and network the address belongs to. false: it is outside of the subnet. */
bool overlay_find(struct overlay_range subnet, uint32_t address, uint32_t *ret_node, uint32_t *ret_network);

#endif
