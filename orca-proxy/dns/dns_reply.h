/* What a DNS query from a container gets: addresses of services on its network, or whatever the node's resolvers answer. Threads: pure functions. */
#ifndef ORCA_PROXY_DNS_REPLY_H
#define ORCA_PROXY_DNS_REPLY_H

#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/dns/dns_names.h"

/* What this node answers from. */
struct dns_view {
  struct overlay_range subnet;
  uint32_t node; /* its index there */
  const struct dns_names *names;
  uint32_t local_network; /* not 0: there is no private network, and `subnet` is this one's (common/overlay/local_network.h) */
  uint32_t own_address;   /* the machine's on that network */
};

enum dns_reply { DNS_REPLY_NONE, DNS_REPLY_WRITTEN, DNS_REPLY_FORWARD };

/* source: the client's address. out has room for DNS_UDP_MAX, or for DNS_MESSAGE_MAX if the query came by TCP. random: chooses the address that comes
 * first. */
enum dns_reply dns_reply(const struct dns_view *view, uint32_t source, bool by_tcp, uint32_t random, const uint8_t *query, size_t len, uint8_t *out,
                         size_t *ret_len);

#endif
