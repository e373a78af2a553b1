/* Forwards DNS queries to the node's own resolvers, and gives their answers back. Each query has a socket, and so a port, of its own, which together
 * with its random id makes answers hard to forge. Limits: 1024 pending queries, 256 of one client; 3 tries within 3.6 s. Threads: the loop's. */
#ifndef ORCA_PROXY_DNS_FORWARD_H
#define ORCA_PROXY_DNS_FORWARD_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/loop.h"

struct dns_forwarder;
struct dns_request;

/* Who waits for an answer. */
struct dns_client {
  struct sockaddr_in address;
  void *connection; /* the caller's; NULL: by UDP */
  bool names_only;  /* it has asked OVERLAY_NAMES_ONLY */
};
/* Gets the answer, which has the query's id; "server failure" when no resolver has answered. The request is gone then. */
typedef void dns_answered(void *arg, const struct dns_client *client, const uint8_t *answer, size_t len);

/* own: the address that this proxy answers at. port: of the resolvers. resolv_conf: a path, read again when the file has changed; borrowed. NULL: no
 * memory. */
struct dns_forwarder *dns_forwarder_new(struct loop *loop, const char *resolv_conf, uint16_t port, uint32_t own, dns_answered *answered, void *arg);
void dns_forwarder_free(struct dns_forwarder *f); /* accepts NULL; nobody gets an answer any more */

/* Takes a query that dns_parse_query() accepts. It asks by TCP when client->connection is set. NULL: it cannot be forwarded now. Never calls
 * `answered` itself. */
struct dns_request *dns_forward(struct dns_forwarder *f, const struct dns_client *client, const uint8_t *query, size_t len);
void dns_forward_cancel(struct dns_request *r); /* accepts NULL */

#endif
