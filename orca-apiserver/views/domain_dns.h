/* Whether the addresses that DNS gives for a domain are this cluster's. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DOMAIN_DNS_H
#define ORCA_APISERVER_DOMAIN_DNS_H

#include <jansson.h>

#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

/* Writes "state", "addresses", "expected" and "error". found: an array of addresses as text; NULL if the lookup failed with `error`. node: this
 * master, whose public address is the only one that it knows. */
void domain_dns_json(const struct api_cache *cache, const struct node_config *node, const json_t *found, const char *error, struct api_json *json);

#endif
