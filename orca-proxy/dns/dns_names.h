/* The names of services, as containers of each network find them: "db" and its aliases, "db.shop" with the project, "tasks.db" for all instances,
 * "2.db" for one, and further names like "db-2"; also those of dns_compose.h. Threads: one; no I/O. */
#ifndef ORCA_PROXY_DNS_NAMES_H
#define ORCA_PROXY_DNS_NAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/overlay/overlay.h"
#include "orca-proxy/dns/dns_message.h"
#include "proto/node.pb-c.h"

struct dns_names;

/* Borrows the routes, and the overlay, which may be NULL. Returns NULL without memory. */
struct dns_names *dns_names_new(const Node__Route *const *routes, size_t count, const Node__Overlay *overlay);
void dns_names_free(struct dns_names *n); /* accepts NULL */

struct dns_wanted {
  struct overlay_range subnet;
  bool is_local;    /* `subnet` is that of the network, not of the private one */
  uint32_t network; /* the asking container's */
  uint32_t source;  /* its address */
  const char *name; /* in lower case */
  bool v6;          /* only instances with an IPv6 address */
  bool has_port;
  uint32_t port; /* has_port: only instances with this one */
};
/* Lists the addresses of services or of their ready instances that a container finds, at most `size`. They borrow the routes. Returns how many; -1:
 * there is no such name on the network. */
int dns_names_find(const struct dns_names *n, const struct dns_wanted *wanted, struct dns_instance *list, size_t size);
/* Finds the name of a service's or instance's address. Returns false if it has none that containers on the network may know. */
bool dns_names_reverse(const struct dns_names *n, uint32_t network, uint32_t address, char ret[DNS_NAME_MAX]);
/* Whether the network has no way out, so that there are no other names. */
bool dns_names_are_all(const struct dns_names *n, uint32_t network);

#endif
