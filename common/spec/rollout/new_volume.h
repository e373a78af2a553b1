/* Decides whether a volume lacks the work of a Compose init job. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_NEW_VOLUME_H
#define ORCA_COMMON_SPEC_ROLLOUT_NEW_VOLUME_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

/* Returns whether the volume was reset after that time, or has been removed. volume may be NULL. */
bool volume_is_emptied_since(const Model__VolumeRecord *volume, int64_t ms);
/* The same, or whether it was created after that time. */
bool volume_is_new_since(const Model__VolumeRecord *volume, int64_t ms);
/* Returns whether an earlier spec has the mount's volume, or one at its path. If not, the volume is an additional one that has never held that work.
 */
bool volume_was_mounted(const Model__ServiceSpec *earlier, const Model__Volume *mount);

#endif
