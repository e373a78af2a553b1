/* The node's own resolvers: the lines "nameserver ADDRESS" of /etc/resolv.conf (resolv.conf(5)). Threads: pure functions. */
#ifndef ORCA_PROXY_DNS_RESOLVERS_H
#define ORCA_PROXY_DNS_RESOLVERS_H

#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/routing/table.h"

#define DNS_RESOLVERS_MAX 3u /* as libc's */

/* port: of DNS servers. own: this proxy's address, which is left out. Returns how many there are. Without any line it is 127.0.0.1, as for libc. */
unsigned dns_resolvers_parse(const char *text, uint16_t port, uint32_t own, union table_addr ret[DNS_RESOLVERS_MAX]);

#endif
