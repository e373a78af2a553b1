/* The private network as agents and proxies receive it: its subnet, nodes and networks. Pure functions of the cache. */
#ifndef ORCA_APISERVER_OVERLAY_MESSAGE_H
#define ORCA_APISERVER_OVERLAY_MESSAGE_H

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* Without nodes and subnet where all nodes have loopback addresses. It borrows from the cache. */
Node__Overlay *api_overlay_build(const struct api_cache *cache);
void api_overlay_free(Node__Overlay *overlay);

#endif
