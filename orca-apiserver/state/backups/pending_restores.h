/* Finds the volumes that a cluster recovery has yet to restore, and keeps instances off such host paths. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_PENDING_RESTORES_H
#define ORCA_APISERVER_STATE_BACKUPS_PENDING_RESTORES_H

#include "orca-apiserver/state/volumes/volume_orders.h"

/* Returns whether a cluster recovery's restore of the volume is pending, failed or canceled, and nothing has replaced the volume since. */
bool volume_awaits_restore(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Returns whether the cached operation is a recovery with unrestored volumes. Its record must not expire, because that would end their hold. */
bool recovery_holds_volumes(const struct api_cache *cache, const Model__Operation *operation);
/* Adds a waiting binding for each host path that is unrestored or being overwritten. Call it after volume_bindings(). */
void host_path_bindings(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec, Node__Assignment *assignment);

#endif
