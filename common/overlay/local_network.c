#include "common/overlay/local_network.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"

#define DIGITS 6 /* of the network, at the end of a bridge's name */
#define FIRST (UINT32_C(1) << 4 * DIGITS)

uint32_t local_network_number(const char *name) {
  uint8_t hash[32];
  crypto_sha256(name, strlen(name), hash);
  return FIRST | (uint32_t)hash[0] << 16 | (uint32_t)hash[1] << 8 | hash[2];
}

void local_bridge_name(const char *cluster_id, uint32_t network, char out[LOCAL_BRIDGE_NAME_SIZE]) {
  snprintf(out, LOCAL_BRIDGE_NAME_SIZE, "orca%.5s%06x", cluster_id, network % FIRST);
}

void local_bridge_pattern(const char *cluster_id, char out[LOCAL_BRIDGE_NAME_SIZE]) {
  snprintf(out, LOCAL_BRIDGE_NAME_SIZE, "orca%.5s*", cluster_id);
}

static uint32_t address_of(const struct sockaddr *address) {
  struct sockaddr_in in;
  memcpy(&in, address, sizeof in);
  return ntohl(in.sin_addr.s_addr);
}

int local_bridges_read(const char *cluster_id, struct local_bridge **ret, size_t *ret_count, struct err *err) {
  struct ifaddrs *all;
  struct local_bridge *list = NULL;
  size_t count = 0, size = 0;
  if (getifaddrs(&all) < 0)
    return err_errno(err, errno, "list local IP addresses");
  for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
    char name[LOCAL_BRIDGE_NAME_SIZE];
    size_t len = strlen(one->ifa_name);
    if (len <= DIGITS || !one->ifa_addr || !one->ifa_netmask || one->ifa_addr->sa_family != AF_INET)
      continue;
    uint32_t network = FIRST | (uint32_t)strtoul(one->ifa_name + len - DIGITS, NULL, 16);
    uint32_t address = address_of(one->ifa_addr), mask = address_of(one->ifa_netmask);
    local_bridge_name(cluster_id, network, name);
    if (strcmp(name, one->ifa_name) == 0 && mask)
      ARRAY_PUSH(list, count, size) = (struct local_bridge){network, address, {address & mask, (unsigned)__builtin_popcount(mask)}};
  }
  freeifaddrs(all);
  *ret = list;
  *ret_count = count;
  return 0;
}
