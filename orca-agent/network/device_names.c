#include "orca-agent/network/device_names.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/crypto/crypto.h"

void network_device_name(const char *cluster_id, char out[NETWORK_DEVICE_SIZE]) {
  snprintf(out, NETWORK_DEVICE_SIZE, "orcavx-%.8s", cluster_id);
}

void network_tunnel_name(const char *cluster_id, char out[NETWORK_DEVICE_SIZE]) {
  snprintf(out, NETWORK_DEVICE_SIZE, "orcawg-%.8s", cluster_id);
}

void network_bridge_name(uint32_t address, char out[NETWORK_DEVICE_SIZE]) {
  snprintf(out, NETWORK_DEVICE_SIZE, NETWORK_BRIDGE_PREFIX "%08" PRIx32, address);
}

void network_bridge_pattern(struct overlay_range slice, char out[NETWORK_DEVICE_SIZE]) {
  network_bridge_name(slice.address, out);
  memcpy(out + strlen(NETWORK_BRIDGE_PREFIX) + slice.prefix / 4, "*", sizeof "*"); /* 4 bits in each digit */
}

uint32_t network_vni(const char *cluster_id) {
  uint32_t vni = crypto_crc32c(0, cluster_id, strlen(cluster_id)) & 0xffffff;
  return vni ? vni : 1;
}

void network_mac(uint32_t node_address, uint8_t out[NETWORK_MAC_SIZE]) {
  const uint8_t mac[NETWORK_MAC_SIZE] = {
      0x02, /* locally administered */
      0x6f, (uint8_t)(node_address >> 24), (uint8_t)(node_address >> 16), (uint8_t)(node_address >> 8), (uint8_t)node_address};
  memcpy(out, mac, sizeof mac);
}

void network_v6(const char *cluster_id, uint32_t address, uint8_t out[NETWORK_V6_SIZE]) {
  size_t len = strlen(cluster_id);
  uint32_t first = crypto_crc32c(0, cluster_id, len), more = crypto_crc32c(first, cluster_id, len), in_order = htonl(address);
  memset(out, 0, NETWORK_V6_SIZE);
  out[0] = 0xfd;
  memcpy(out + 1, &first, sizeof first);
  out[5] = (uint8_t)more;
  memcpy(out + NETWORK_V6_START, &in_order, sizeof in_order);
}

void network_v6_print(const char *cluster_id, struct overlay_range range, char out[NETWORK_V6_TEXT_SIZE]) {
  uint8_t address[NETWORK_V6_SIZE];
  network_v6(cluster_id, range.address, address);
  inet_ntop(AF_INET6, address, out, INET6_ADDRSTRLEN);
  if (range.prefix < 32)
    snprintf(out + strlen(out), 5, "/%u", 8 * NETWORK_V6_START + (range.prefix & 31));
}
