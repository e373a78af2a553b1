/* Where the API listens for other machines: on the addresses of [api] listen, and if one of these is or was a master's, on those of all masters,
 * public ones too, with the same port. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_API_ADDRESSES_H
#define ORCA_APISERVER_API_ADDRESSES_H

#include "orca-apiserver/state/cache.h"

/* "10.0.0.1:6880", without loopback addresses. One block with its texts, for free(); NULL: no memory. */
char **api_addresses(const struct api_cache *cache, size_t *ret_count);

/* Writes the URLs of the API on all masters, with a space between them, where there are several; else "". local_port: on loopback addresses. */
void api_master_urls(const struct api_cache *cache, uint16_t local_port, char *out, size_t size);
/* Sets `api_hosts` in a copy of a master's record, so that the others' addresses stay open when the master that [api] listen names is removed. */
void api_addresses_remember(const struct api_cache *cache, Model__Master *master);
/* Changes the address in a copy of a master's record. [api] listen may go on naming the old one. */
void api_addresses_move(Model__Master *master, const char *address);

#endif
