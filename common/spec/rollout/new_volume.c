#include "common/spec/rollout/new_volume.h"

#include "common/spec/volume_record.h"

bool volume_is_emptied_since(const Model__VolumeRecord *volume, int64_t ms) {
  return volume && (!volume_exists(volume) || volume->reset_ms > ms);
}

bool volume_is_new_since(const Model__VolumeRecord *volume, int64_t ms) {
  return volume_is_emptied_since(volume, ms) || (volume && volume->created_ms > ms);
}
