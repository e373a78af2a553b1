/* Names and numbers on this machine that follow from the cluster's id or an address of the private network.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_DEVICE_NAMES_H
#define ORCA_AGENT_NETWORK_DEVICE_NAMES_H

#include <stdint.h>

#include "common/overlay/overlay.h"

#define NETWORK_DEVICE_SIZE 16 /* IFNAMSIZ */
#define NETWORK_BRIDGE_PREFIX "orca-"
#define NETWORK_MAC_SIZE 6
#define NETWORK_V6_SIZE 16
#define NETWORK_V6_START 12     /* bytes of an IPv6 address before the IPv4 address that it belongs to */
#define NETWORK_V6_TEXT_SIZE 52 /* with a prefix */

/* "orcavx-CLUSTER8": the VXLAN device; one for each cluster on the machine. */
void network_device_name(const char *cluster_id, char out[NETWORK_DEVICE_SIZE]);
/* "orcawg-CLUSTER8": the WireGuard device. */
void network_tunnel_name(const char *cluster_id, char out[NETWORK_DEVICE_SIZE]);
/* "orca-0a410700": the bridge of the network whose subnet begins with this address. */
void network_bridge_name(uint32_t address, char out[NETWORK_DEVICE_SIZE]);
/* "orca-0a41*": the bridges of the node with this slice, as a pattern of nftables. Another cluster on the machine has others. */
void network_bridge_pattern(struct overlay_range slice, char out[NETWORK_DEVICE_SIZE]);
/* The VXLAN network identifier: 24 bits, not 0. */
uint32_t network_vni(const char *cluster_id);
/* The MAC address of the VXLAN device of the node with this address in the private network, so that no node has to ask. */
void network_mac(uint32_t node_address, uint8_t out[NETWORK_MAC_SIZE]);
/* The IPv6 address that belongs to an IPv4 address of the private network: a unique local prefix (RFC 4193) that follows from the cluster's id, then
 * the IPv4 address. So all ranges of the private network have their place in it, too. */
void network_v6(const char *cluster_id, uint32_t address, uint8_t out[NETWORK_V6_SIZE]);
/* "fd12:3456:789a::a41:0/112" for 10.65.0.0/16; without "/128" */
void network_v6_print(const char *cluster_id, struct overlay_range range, char out[NETWORK_V6_TEXT_SIZE]);

#endif
