/* Derives the route of one service from its spec and its instances. Threads: the loop's; no I/O, no clock. */
#ifndef ORCA_APISERVER_ROUTE_DERIVE_H
#define ORCA_APISERVER_ROUTE_DERIVE_H

#include <stdbool.h>

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* The result of route_asked_services(), filled when it is first needed. The owner resets it when the cache changes. */
struct route_asked {
  struct api_smap services;
  bool known;
};

/* Returns the route, which the caller frees; NULL: the service has none. before: its previous route, or NULL. local_dns: of node.toml. */
Node__Route *route_derive(const struct api_cache *cache, const char *project, const char *name, const Node__Route *before, bool local_dns,
                          struct route_asked *asked);

/* route may be NULL. instance: PROJECT/NAME.NUMBER. */
bool route_has_endpoint(const Node__Route *route, const char *instance);

#endif
