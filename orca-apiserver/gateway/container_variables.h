/* The variables that tell a container its commit and public URL. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_GATEWAY_CONTAINER_VARIABLES_H
#define ORCA_APISERVER_GATEWAY_CONTAINER_VARIABLES_H

#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* Sets ORCA_COMMIT and ORCA_PUBLIC_URL in `variables`, where they are known. The caller frees the list and its pairs. node: supplies the proxy's
 * ports that cluster.toml does not set; may be NULL. */
void container_variables_add(const struct api_cache *cache, const Model__Revision *revision, const struct node_config *node, Node__Assignment *to);

#endif
