/* Finds volumes whose data has yet to be restored, and the job runs that wait for them. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_MISSING_DATA_H
#define ORCA_APISERVER_STATE_VOLUMES_MISSING_DATA_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

#define VOLUME_ORIGIN_PLACEHOLDER "empty until its restore" /* VolumeCopy.origin; stored, so it must not change */

/* Returns whether a cluster recovery created the volume empty to restore a linked volume, and its own restore has not succeeded. Accepts NULL. */
bool volume_is_placeholder(const Model__VolumeRecord *record);
bool copy_is_placeholder(const Model__VolumeCopy *copy); /* accepts NULL */
/* Returns whether an old copy is known to contain all writes up to its `since_ms`. */
bool copy_is_dated(const Model__VolumeCopy *copy);
/* Returns whether `volume revert` can bring data back with this copy. */
bool copy_is_recovery_option(const struct api_cache *cache, const Model__VolumeCopy *copy);
/* Returns the highest-ranked recovery option on `node`, or on any node if `node` is NULL. Returns NULL if there is none. */
const Model__VolumeCopy *volume_best_option(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node);
/* Returns whether the volume is lost or a placeholder because a recovery has left the choice of its data to the user. Accepts NULL. */
bool volume_awaits_choice(const Model__VolumeRecord *record);
void volume_why_unrestored(const Model__VolumeRecord *record, char out[VOLUME_TEXT]);
/* Fails for a placeholder, because a backup or snapshot of it would pass for the volume's newest data. */
int volume_check_restored(const Model__VolumeRecord *record, struct err *err);
/* Returns a volume of the instance that is still empty and awaits its restore, or NULL. */
const Model__VolumeRecord *instance_placeholder(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec);
/* Returns whether the run's volume bindings keep it from starting until a volume is replaced. */
bool job_awaits_data(const struct api_cache *cache, const Model__Instance *instance);

#endif
