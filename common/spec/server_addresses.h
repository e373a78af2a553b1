/* Finds the servers that the value of a variable or secret points to. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SERVER_ADDRESSES_H
#define ORCA_COMMON_SPEC_SERVER_ADDRESSES_H

#include <stdbool.h>

/* address is borrowed: "HOST" or "HOST:PORT" in lower case, and valid for spec_egress_parse(). */
typedef void server_address_fn(void *arg, const char *address);

/* Reports the hosts of URLs, IPv4 addresses, and dotted hostnames with a port. Other words could be passwords, so they count only if the
 * variable's name, or their own key in KEY=VALUE or KEY: VALUE, ends like DB_HOST. In a secret they also need a dot or a port. */
void server_addresses_find(const char *name, const char *value, bool is_secret, server_address_fn *found, void *arg);

#endif
