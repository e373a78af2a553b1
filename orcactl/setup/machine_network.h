/* The addresses and routes of a machine, as `join` and `setup` judge them. Threads: pure functions. */
#ifndef ORCA_ORCACTL_MACHINE_NETWORK_H
#define ORCA_ORCACTL_MACHINE_NETWORK_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/cidr.h"
#include "common/overlay/overlay.h"

#define MACHINE_ENTRIES_MAX 1024u /* further ones are ignored */

struct machine_entry {
  char device[16];
  char address[INET6_ADDRSTRLEN]; /* "": it is a route */
  struct overlay_range range;     /* prefix 0: a default route, or an IPv6 address */
};
struct machine_network {
  struct machine_entry list[MACHINE_ENTRIES_MAX];
  size_t count;
};

void machine_network_add_address(struct machine_network *network, const char *device, const char *address, unsigned prefix);
/* Adds what the text has of the lines of `ip -o address` and of /proc/net/route, and ignores all others. */
void machine_network_parse(struct machine_network *network, const char *text);

bool machine_network_has(const struct machine_network *network, const char *address);
/* Whether other machines may reach it there: an address, and not one of a device for containers. */
bool machine_entry_is_usable(const struct machine_entry *entry);
/* The first usable address within the range; NULL: none. */
const char *machine_network_address_in(const struct machine_network *network, const struct cidr *range);
/* The usable addresses, for a message: "10.0.0.2, 203.0.113.7". */
void machine_network_print(const struct machine_network *network, char out[160]);

/* The next address or route after `after` (NULL: the first) that overlaps the range; NULL: none. */
const struct machine_entry *machine_network_overlap(const struct machine_network *network, struct overlay_range range,
                                                    const struct machine_entry *after);
/* "the route 10.64.0.0/16 on eth1" */
void machine_entry_print(const struct machine_entry *entry, char out[64]);
/* Finds a private range of at most this size that none of the machines uses. */
bool machine_networks_free_range(const struct machine_network *const *networks, size_t count, unsigned prefix, struct overlay_range *ret);

bool address_is_in(const char *address, const struct cidr *range);
/* Not routed on the internet: RFC 1918, RFC 6598, RFC 4193, loopback. */
bool address_is_private(const char *address);

#endif
