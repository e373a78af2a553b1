/* Services that rules of other services name. Threads: the loop's; pure functions of the cache. */
#ifndef ORCA_APISERVER_ROUTE_RULES_H
#define ORCA_APISERVER_ROUTE_RULES_H

#include "orca-apiserver/state/cache.h"

/* The service that forward_auth asks, when it is one of the cluster: "auth" or "auth.PROJECT". */
bool route_asked_service(const Model__ServiceSpec *spec, char project[64], char name[64]);
/* Fills an empty map with all services that others ask, as PROJECT/NAME: proxies need their addresses, also without a domain. */
void route_asked_services(const struct api_cache *cache, struct api_smap *ret);

#endif
