/* Finds the volumes that a cluster recovery has yet to restore, and keeps instances off such host paths. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_PENDING_RESTORES_H
#define ORCA_APISERVER_STATE_BACKUPS_PENDING_RESTORES_H

#include "orca-apiserver/state/volumes/volume_orders.h"

/* Returns whether a cluster recovery's restore of the volume is pending or has failed, and nothing has replaced the volume since. */
bool volume_awaits_restore(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Adds a waiting binding for each host path that is unrestored or being overwritten. Call it after volume_bindings(). */
void host_path_bindings(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec, Node__Assignment *assignment);

#endif
