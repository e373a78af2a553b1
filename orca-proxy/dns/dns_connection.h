/* DNS by TCP (RFC 7766): each message follows its length. A connection's queries are answered one after the other. Threads: the loop's. */
#ifndef ORCA_PROXY_DNS_CONNECTION_H
#define ORCA_PROXY_DNS_CONNECTION_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

#include "common/loop.h"
#include "orca-proxy/dns/dns_forward.h"
#include "orca-proxy/dns/dns_reply.h"

#define DNS_QUERY_MAX 4096u

struct dns_connections;
struct dns_connection;

/* Answers a query. DNS_REPLY_WRITTEN: the answer is in `out`, which has room for DNS_MESSAGE_MAX. DNS_REPLY_FORWARD: *ret_request ends with
 * dns_connection_answer(). */
typedef enum dns_reply dns_answer(void *arg, const struct dns_client *client, const uint8_t *query, size_t len, uint8_t *out, size_t *ret_len,
                                  struct dns_request **ret_request);

struct dns_connections *dns_connections_new(struct loop *loop, dns_answer *answer, void *arg); /* NULL: no memory */
void dns_connections_free(struct dns_connections *all);                                        /* accepts NULL */
/* Takes ownership of fd; closes it when there are too many connections. */
void dns_connections_add(struct dns_connections *all, int fd, const struct sockaddr_in *from, bool names_only);
void dns_connection_answer(struct dns_connection *c, const uint8_t *message, size_t len);

#endif
