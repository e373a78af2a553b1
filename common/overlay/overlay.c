#include "common/overlay/overlay.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODE_BITS 5u
#define NETWORK_BITS 8u

static const struct overlay_range private_ranges[] = {
    {0x0a000000, 8},  /* 10.0.0.0, RFC 1918 */
    {0xac100000, 12}, /* 172.16.0.0, RFC 1918 */
    {0x64400000, 10}, /* 100.64.0.0, RFC 6598 */
};

static uint32_t mask(unsigned prefix) {
  return prefix ? UINT32_MAX << (32 - prefix) : 0;
}

static bool is_private(struct overlay_range range) {
  for (size_t i = 0; i < sizeof private_ranges / sizeof *private_ranges; i++)
    if (range.prefix >= private_ranges[i].prefix && (range.address & mask(private_ranges[i].prefix)) == private_ranges[i].address)
      return true;
  return false;
}

int overlay_parse(const char *subnet, struct overlay_range *ret, struct err *err) {
  if (!subnet || !*subnet)
    subnet = OVERLAY_SUBNET;
  char address[16] = "", *end = NULL;
  const char *slash = strchr(subnet, '/');
  struct in_addr in;
  if (slash && (size_t)(slash - subnet) < sizeof address)
    memcpy(address, subnet, (size_t)(slash - subnet));
  unsigned long prefix = slash && slash[1] >= '0' && slash[1] <= '9' ? strtoul(slash + 1, &end, 10) : 0;
  if (!end || *end || inet_pton(AF_INET, address, &in) != 1)
    return err_set(err, ERR_INVALID, "not an IPv4 range: \"%s\" (the default is \"" OVERLAY_SUBNET "\")", subnet);
  if (prefix < OVERLAY_PREFIX_MIN || prefix > OVERLAY_PREFIX_MAX)
    return err_set(err, ERR_INVALID, "%s: the prefix length must be /%u to /%u, to fit %u nodes with %u networks each", subnet, OVERLAY_PREFIX_MIN,
                   OVERLAY_PREFIX_MAX, OVERLAY_NODES - 1, OVERLAY_NETWORKS - 1);
  struct overlay_range range = {ntohl(in.s_addr), (unsigned)prefix};
  if (range.address & ~mask(range.prefix)) {
    char right[20];
    overlay_print((struct overlay_range){range.address & mask(range.prefix), range.prefix}, right);
    return err_set(err, ERR_INVALID, "%s has host bits set: use %s", subnet, right);
  }
  if (!is_private(range))
    return err_set(err, ERR_INVALID, "%s is not a private range: use a subnet of 10.0.0.0/8, 172.16.0.0/12 or 100.64.0.0/10", subnet);
  *ret = range;
  return 0;
}

void overlay_print_address(uint32_t a, char out[16]) {
  snprintf(out, 16, "%u.%u.%u.%u", a >> 24, a >> 16 & 255, a >> 8 & 255, a & 255);
}

void overlay_print(struct overlay_range range, char out[20]) {
  char address[16];
  overlay_print_address(range.address, address);
  snprintf(out, 20, "%s/%u", address, range.prefix & 63);
}

struct overlay_range overlay_node_slice(struct overlay_range subnet, uint32_t node) {
  unsigned prefix = subnet.prefix + NODE_BITS;
  return (struct overlay_range){subnet.address | node << (32 - prefix), prefix};
}

uint32_t overlay_node_address(struct overlay_range subnet, uint32_t node) {
  return overlay_node_slice(subnet, node).address + 1;
}

uint32_t overlay_tunnel_address(struct overlay_range subnet, uint32_t node) {
  return overlay_node_slice(subnet, 0).address + node;
}

struct overlay_range overlay_network(struct overlay_range subnet, uint32_t node, uint32_t network) {
  struct overlay_range slice = overlay_node_slice(subnet, node);
  unsigned prefix = slice.prefix + NETWORK_BITS;
  return (struct overlay_range){slice.address | network << (32 - prefix), prefix};
}

struct overlay_range overlay_service_range(struct overlay_range subnet) {
  unsigned prefix = subnet.prefix + NODE_BITS + 1;
  return (struct overlay_range){subnet.address | UINT32_C(1) << (32 - prefix), prefix};
}

bool overlay_find(struct overlay_range subnet, uint32_t address, uint32_t *ret_node, uint32_t *ret_network) {
  if ((address & mask(subnet.prefix)) != subnet.address)
    return false;
  *ret_node = address >> (32 - subnet.prefix - NODE_BITS) & (OVERLAY_NODES - 1);
  *ret_network = address >> (32 - subnet.prefix - NODE_BITS - NETWORK_BITS) & (OVERLAY_NETWORKS - 1);
  return true;
}
