#include "common/spec/rollout/new_volume.h"

#include "common/spec/volume_record.h"

bool volume_is_new_since(const Model__VolumeRecord *volume, int64_t ms) {
  if (!volume)
    return false;
  return !volume_exists(volume) || volume->created_ms > ms || volume->reset_ms > ms;
}
