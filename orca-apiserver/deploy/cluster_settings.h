/* The cluster's settings after a deploy: the stored ones, with the sections of the new cluster.toml.
 *
 * Several infra directories may describe one cluster: a missing section keeps its settings; an empty one clears them. Threads: pure functions of the
 * cache. */
#ifndef ORCA_APISERVER_CLUSTER_SETTINGS_H
#define ORCA_APISERVER_CLUSTER_SETTINGS_H

#include <jansson.h>

#include "common/buf.h"
#include "orca-apiserver/state/cache.h"

/* Returns the settings after a deploy of `sent`, with all declared tokens. The caller frees them; NULL: err. */
Model__ClusterSpec *api_cluster_after(const struct api_cache *cache, const Model__ClusterSpec *sent, struct err *err);
/* Appends a unified diff from the current settings to `after`; nothing if they are equal. Shows only the first digits of token hashes. -1: no memory.
 */
int api_cluster_diff(const struct api_cache *cache, const Model__ClusterSpec *after, struct buf *to);
/* Calls `each` for every section that has settings now and is missing in `sent`. */
void api_cluster_kept(const struct api_cache *cache, const Model__ClusterSpec *sent, void (*each)(void *arg, const char *section), void *arg);
/* [backup] as POST /deploy takes it; empty if the cluster has none. The caller frees it. */
json_t *api_backup_section(const struct api_cache *cache);

#endif
