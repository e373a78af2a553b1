/* The list of masters as agents and proxies receive it. Pure functions of the cache. */
#ifndef ORCA_APISERVER_MASTERS_MESSAGE_H
#define ORCA_APISERVER_MASTERS_MESSAGE_H

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* It borrows from the cache. */
Node__Masters *api_masters_build(const struct api_cache *cache);
void api_masters_free(Node__Masters *masters);

#endif
