/* Answers DNS queries by UDP and TCP at one address of this node. dns_reply() decides, dns_forward.h asks the node's resolvers. Limits: queries of
 * 4 KiB; 128 TCP connections, 16 of one client, closed after 10 s without a query. Threads: the loop's. */
#ifndef ORCA_PROXY_DNS_SERVER_H
#define ORCA_PROXY_DNS_SERVER_H

#include <stdint.h>

#include "common/err.h"
#include "common/loop.h"
#include "orca-proxy/dns/dns_reply.h"

struct dns_server;

struct dns_server_options {
  uint32_t address;        /* the machine may get it later */
  uint16_t port;           /* of this server and the resolvers */
  int udp_socket;          /* of an earlier server: a copy is used if it is bound to the address; -1: none */
  const char *resolv_conf; /* borrowed */
  /* Returns what to answer from, at every query. NULL: there is no memory for it. */
  const struct dns_view *(*view)(void *arg);
  void *arg;
};
/* Answers by UDP; by TCP after dns_server_listen(). */
struct dns_server *dns_server_open(struct loop *loop, const struct dns_server_options *o, struct err *err);
int dns_server_listen(struct dns_server *s, struct err *err); /* may be called again */
int dns_server_socket(const struct dns_server *s);            /* for UDP; borrowed */
void dns_server_close(struct dns_server *s);                  /* accepts NULL */

#endif
