/* Answers DNS on each bridge of a cluster on one machine (common/overlay/local_network.h), as Docker creates and removes them. The proxies of all
 * nodes on the machine do so: the kernel gives the queries to one of them. Threads: the loop's. */
#ifndef ORCA_PROXY_DNS_BRIDGES_H
#define ORCA_PROXY_DNS_BRIDGES_H

#include "orca-proxy/dns/dns_server.h"

struct dns_bridges;

/* server: for each bridge, apart from its address; only `names` of its view count. changed: call dns_bridges_follow(), with server->arg. cluster_id
 * is borrowed. */
struct dns_bridges *dns_bridges_open(struct loop *loop, const char *cluster_id, const struct dns_server_options *server, void (*changed)(void *arg),
                                     struct err *err);
/* Returns 1 while another process takes the TCP connections of a bridge: call it again later, as after an error. */
int dns_bridges_follow(struct dns_bridges *all, struct err *err);
void dns_bridges_close(struct dns_bridges *all); /* accepts NULL */

#endif
