/* Copies with newer data on a node that was unreachable during a recovery. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUME_LATE_COPY_H
#define ORCA_APISERVER_VOLUME_LATE_COPY_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

/* Returns the newest old copy with later data than the recovery could see, or NULL. Accepts NULL. */
const Model__VolumeCopy *volume_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record);

/* Call this before a restore, revert or reset replaces the content. The user has then chosen against the copies that `status` could list. */
void volume_dismiss_late_copies(const struct api_cache *cache, Model__VolumeRecord *record);

#endif
