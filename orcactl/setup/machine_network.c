#include "orcactl/setup/machine_network.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/socket_address.h"

static struct machine_entry *add_entry(struct machine_network *network, const char *device) {
  if (network->count == MACHINE_ENTRIES_MAX)
    return NULL;
  struct machine_entry *entry = &network->list[network->count++];
  *entry = (struct machine_entry){0};
  snprintf(entry->device, sizeof entry->device, "%.15s", device);
  return entry;
}

void machine_network_add_address(struct machine_network *network, const char *device, const char *address, unsigned prefix) {
  union socket_address at;
  struct machine_entry *entry = socket_address_set(&at, address, 1) ? add_entry(network, device) : NULL;
  if (!entry)
    return;
  snprintf(entry->address, sizeof entry->address, "%.45s", address);
  if (at.sa.sa_family == AF_INET)
    entry->range = (struct overlay_range){ntohl(at.in.sin_addr.s_addr), prefix && prefix < 32 ? prefix : 32};
}

/* "2: eth0    inet 10.0.0.2/24 brd …", or "… inet 10.8.0.2 peer 10.8.0.1/32 …" */
static bool parse_address(struct machine_network *network, const char *line) {
  char device[16], family[8], address[64];
  if (sscanf(line, "%*[0-9]: %15s %7s %63s", device, family, address) != 3 || strncmp(family, "inet", 4) != 0)
    return false;
  char *slash = strchr(address, '/');
  if (slash)
    *slash = 0;
  machine_network_add_address(network, device, address, slash ? (unsigned)strtoul(slash + 1, NULL, 10) : 32);
  return true;
}

/* Device, destination, gateway, flags, two counters, metric, mask. The kernel prints the bytes of an address as a number of its own byte order. */
static void parse_route(struct machine_network *network, const char *line) {
  char device[16], destination[10], mask[10];
  if (sscanf(line, "%15s %9[0-9A-F] %*8[0-9A-F] %*4[0-9A-F] %*[0-9] %*[0-9] %*[0-9-] %9[0-9A-F]", device, destination, mask) != 3 ||
      strlen(destination) != 8 || strlen(mask) != 8)
    return;
  struct machine_entry *entry = add_entry(network, device);
  if (entry)
    entry->range = (struct overlay_range){ntohl((uint32_t)strtoul(destination, NULL, 16)), (unsigned)__builtin_popcountl(strtoul(mask, NULL, 16))};
}

void machine_network_parse(struct machine_network *network, const char *text) {
  for (size_t len; *text; text += len + (text[len] != 0)) {
    char line[256];
    len = strcspn(text, "\n");
    snprintf(line, sizeof line, "%.*s", (int)(len < 255 ? len : 255), text);
    if (!parse_address(network, line))
      parse_route(network, line);
  }
}

/* ---- addresses ---- */

bool address_is_in(const char *address, const struct cidr *range) {
  union socket_address at;
  uint8_t bytes[16];
  return socket_address_set(&at, address, 1) && cidr_addr(&at.sa, bytes) && cidr_has(range, 1, bytes);
}

bool address_is_private(const char *address) {
  static const char *const ranges[] = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "fc00::/7", "::1"};
  struct cidr range;
  for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++)
    if (cidr_parse(ranges[i], &range) && address_is_in(address, &range))
      return true;
  return false;
}

bool machine_network_has(const struct machine_network *network, const char *address) {
  for (size_t i = 0; i < network->count; i++)
    if (*address && strcmp(network->list[i].address, address) == 0)
      return true;
  return false;
}

bool machine_entry_is_usable(const struct machine_entry *entry) {
  static const char *const for_containers[] = {"docker", "br-", "orca", "virbr", "lxcbr", "lxdbr", "cni"};
  for (size_t i = 0; i < sizeof for_containers / sizeof *for_containers; i++)
    if (strncmp(entry->device, for_containers[i], strlen(for_containers[i])) == 0)
      return false;
  return socket_address_is_for_others(entry->address);
}

const char *machine_network_address_in(const struct machine_network *network, const struct cidr *range) {
  for (size_t i = 0; i < network->count; i++)
    if (machine_entry_is_usable(&network->list[i]) && address_is_in(network->list[i].address, range))
      return network->list[i].address;
  return NULL;
}

void machine_network_print(const struct machine_network *network, char out[160]) {
  size_t used = 0;
  snprintf(out, 160, "none");
  for (size_t i = 0; i < network->count && used + INET6_ADDRSTRLEN + 2 < 160; i++)
    if (machine_entry_is_usable(&network->list[i]))
      used += (size_t)snprintf(out + used, 160 - used, "%s%s", used ? ", " : "", network->list[i].address);
}

/* ---- overlaps ---- */

const struct machine_entry *machine_network_overlap(const struct machine_network *network, struct overlay_range range,
                                                    const struct machine_entry *after) {
  for (const struct machine_entry *entry = after ? after + 1 : network->list; entry < network->list + network->count; entry++) {
    unsigned shorter = entry->range.prefix < range.prefix ? entry->range.prefix : range.prefix;
    if (shorter && (entry->range.address ^ range.address) >> (32 - shorter) == 0)
      return entry;
  }
  return NULL;
}

void machine_entry_print(const struct machine_entry *entry, char out[64]) {
  char range[20];
  overlay_print(entry->range, range);
  snprintf(out, 64, "the %s %s on %s", *entry->address ? "address" : "route", range, strcmp(entry->device, "*") == 0 ? "no device" : entry->device);
}

static bool is_free(const struct machine_network *const *networks, size_t count, struct overlay_range range) {
  for (size_t i = 0; i < count; i++)
    if (machine_network_overlap(networks[i], range, NULL))
      return false;
  return true;
}

/* From the top of each block: providers and people give out their networks from the bottom. */
bool machine_networks_free_range(const struct machine_network *const *networks, size_t count, unsigned prefix, struct overlay_range *ret) {
  static const struct overlay_range blocks[] = {{0x0a000000, 8}, {0x64400000, 10}, {0xac100000, 12}};
  for (size_t n = 0; n < sizeof blocks / sizeof *blocks; n++) {
    unsigned bits = prefix > blocks[n].prefix ? prefix : blocks[n].prefix;
    for (uint32_t at = 1u << (bits - blocks[n].prefix); at-- > 0;) {
      *ret = (struct overlay_range){blocks[n].address | at << (32 - bits), bits};
      if (is_free(networks, count, *ret))
        return true;
    }
  }
  return false;
}
