/* Whether a service would have all of its data in a sandbox. A service that starts without it would pass every check.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_DATA_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_DATA_H

#include "orca-apiserver/state/records.h"

int sandbox_check_backup(const Model__Backup *backup, const Model__ServiceSpec *spec, struct err *err);
/* The spec need not be deployed. */
int sandbox_check_snapshot(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err);

/* Returns the node that has the spec's volumes, "" for shared or lost ones, or NULL if none exists yet. */
const char *sandbox_data_node(const struct api_cache *cache, const Model__ServiceSpec *spec);

#endif
