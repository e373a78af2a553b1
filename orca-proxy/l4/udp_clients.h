/* Clients of UDP ports as text, one a line, for the next process: a conversation goes on when the instance gets its datagrams from the same port as
 * before. Pure. */
#ifndef ORCA_PROXY_UDP_CLIENTS_H
#define ORCA_PROXY_UDP_CLIENTS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"

struct udp_saved {
  uint16_t port, source;    /* of the node; from which the instance gets the datagrams */
  uint64_t instance;        /* udp_endpoint.instance */
  struct sockaddr_in6 from; /* the client; an IPv4 address is a mapped one here */
  struct in6_addr to;       /* what it has sent to, likewise */
};

#define UDP_CLIENTS_MAX ((size_t)4 << 20) /* bytes of all */

void udp_client_write(struct buf *out, const struct udp_saved *client);
/* false: the line is not one of these. */
bool udp_client_read(const char *line, struct udp_saved *ret);

#endif
