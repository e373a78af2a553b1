/* The URLs of a service's domains. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_GATEWAY_PUBLIC_URL_H
#define ORCA_APISERVER_GATEWAY_PUBLIC_URL_H

#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"

/* Returns the port of the proxies. node: supplies it if cluster.toml does not. */
unsigned public_url_port(const struct api_cache *cache, const struct node_config *node, bool https);
/* The caller frees the result. */
char *public_url_format(const char *domain, const char *route, unsigned port, bool https);

/* Returns the URL of the first domain that is not a wildcard, without a final slash, or NULL. It has https if a certificate exists or will be
 * ordered. node may be NULL. The caller frees the result. */
char *public_url(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node);

#endif
