#include "common/spec/rollout/new_volume.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/volume_record.h"

/* After a move, restore, revert or failover, the content was prepared before. */
bool volume_is_new_since(const Model__VolumeRecord *volume, int64_t ms) {
  if (!volume_exists(volume))
    return volume != NULL;
  if (volume->created_ms > ms)
    return true;

  const Model__VolumeOperation *last = volume->last_operation;
  if (!last || last->work != MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH || *PB_STR(last->error) || last->requested_ms <= ms)
    return false;
  if (volume->storage == MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    return last->fill == MODEL__VOLUME_FILL__FILL_EMPTY;

  /* A reset does not fill a host path or a driver's storage. */
  const Model__VolumeCopy *copy = volume_copy(volume, last->copy);
  return copy && strcmp(PB_STR(copy->origin), VOLUME_ORIGIN_EMPTY) == 0;
}
