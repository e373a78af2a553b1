/* Separates the services in a sandbox as production's networks do. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_NETWORKS_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_NETWORKS_H

#include "orca-apiserver/sandboxes/sandbox_plan.h"

/* Whether some of the planned services share no network, and a sandbox can reproduce that. Otherwise it has a single network. */
bool sandbox_separates_services(const struct api_cache *cache, const struct sandbox_plan *plan);

/* Puts the copy on a private counterpart of each of the original's networks, except the internal one. */
void sandbox_copy_networks(const struct api_cache *cache, const Model__ServiceSpec *original, Model__ServiceSpec *copy);

#endif
