/* The machine's links, addresses, routes and neighbours, as far as the private network is concerned: IPv4, main routing table; of IPv6 only what lies
 * in the private network, as the IPv4 range that it belongs to (device_names.h). Addresses are in host byte order. The struct owns its lists. */
#ifndef ORCA_AGENT_NETWORK_KERNEL_STATE_H
#define ORCA_AGENT_NETWORK_KERNEL_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/overlay/overlay.h"
#include "orca-agent/network/device_names.h"

struct kernel_link {
  int index, master; /* master: the bridge that it is connected to; 0: none */
  char name[NETWORK_DEVICE_SIZE];
  unsigned mtu;
  bool up;
  bool hairpin; /* its bridge sends packets back to it */
  uint8_t mac[NETWORK_MAC_SIZE];
  bool is_vxlan; /* only then the following are set */
  uint32_t vni;
  uint16_t udp_port;
  uint32_t local; /* its packets' source address; 0: the kernel chooses */
  bool learning;
};

enum kernel_entry_kind {
  KERNEL_ADDRESS,   /* range: the address and its prefix */
  KERNEL_ROUTE,     /* range, via: the gateway or 0 */
  KERNEL_NEIGHBOUR, /* range.address, mac; permanent ones */
  KERNEL_FORWARD,   /* mac, via: to which machine VXLAN packets for this MAC address go */
  KERNEL_ADDRESS6,  /* the same of IPv6 */
  KERNEL_ROUTE6,
  KERNEL_NEIGHBOUR6,
};

struct kernel_entry {
  enum kernel_entry_kind kind;
  int link; /* its index */
  struct overlay_range range;
  uint32_t via;
  uint8_t mac[NETWORK_MAC_SIZE];
};

struct kernel_state {
  uint8_t v6[NETWORK_V6_START]; /* of the private network's IPv6 addresses; all zeroes: none are read */
  struct kernel_link *links;
  size_t link_count, link_size;
  struct kernel_entry *entries;
  size_t entry_count, entry_size;
};
/* NULL: there is none. Both are pure (network_plan.c). */
const struct kernel_link *kernel_link_at(const struct kernel_state *has, int index);
const struct kernel_link *kernel_link_named(const struct kernel_state *has, const char *name);

#endif
