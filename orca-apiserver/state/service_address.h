/* The address of a service, which leads to its ready instances. controllers/addresses gives them out. Threads: pure functions. */
#ifndef ORCA_APISERVER_SERVICE_ADDRESS_H
#define ORCA_APISERVER_SERVICE_ADDRESS_H

#include "common/overlay/overlay.h"
#include "orca-apiserver/state/cache.h"

/* Whether a node has a place in the private network. */
bool cluster_has_overlay(const struct api_cache *cache);
/* The range of all; its prefix is 0 where services have none: the cluster has chosen so, or Docker answers names. local_dns: of node.toml. */
struct overlay_range service_address_range(const struct api_cache *cache, bool local_dns);
/* false: it has none (yet). */
bool service_address(const struct api_cache *cache, bool local_dns, const char *project, const char *name, char out[16]);
/* The same for further names, which have addresses whatever the cluster has chosen. id: by further_name_id(). */
struct overlay_range address_pool_range(const struct api_cache *cache, bool local_dns);
bool further_name_address(const struct api_cache *cache, bool local_dns, const char *id, char out[16]);

#endif
