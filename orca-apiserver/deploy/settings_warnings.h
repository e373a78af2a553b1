/* Warns of what cluster.toml needs on a master, and this one lacks. Threads: the loop's. */
#ifndef ORCA_APISERVER_SETTINGS_WARNINGS_H
#define ORCA_APISERVER_SETTINGS_WARNINGS_H

#include "orca-apiserver/deploy/network_warnings.h"

/* node: this master. */
void api_settings_warnings(const struct api_cache *cache, const Model__ClusterSpec *cluster, const char *node, api_warn_fn *warn, void *arg);

#endif
