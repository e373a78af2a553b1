/* The addresses at which clients reach a service. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_ADDRESSES_H
#define ORCA_APISERVER_ADDRESSES_H

#include <stdint.h>

#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

/* Writes "addresses": ["http://shop.example.com:8080/api/", "10.0.0.1:5432"]: the service's domains and node ports on the proxies, and the host ports
 * of its instances. node: supplies the proxy's ports that cluster.toml doesn't set. */
void api_addresses_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node, struct api_json *json);
/* Writes "urls": one for each domain of the service, with its first route. */
void api_urls_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node, struct api_json *json);

#endif
