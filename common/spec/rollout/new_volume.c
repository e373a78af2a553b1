#include "common/spec/rollout/new_volume.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/volume_record.h"

bool volume_is_emptied_since(const Model__VolumeRecord *volume, int64_t ms) {
  return volume && (!volume_exists(volume) || volume->reset_ms > ms);
}

bool volume_is_new_since(const Model__VolumeRecord *volume, int64_t ms) {
  return volume_is_emptied_since(volume, ms) || (volume && volume->created_ms > ms);
}

bool volume_was_mounted(const Model__ServiceSpec *earlier, const Model__Volume *mount) {
  for (size_t i = 0; i < earlier->n_volumes; i++) {
    const Model__Volume *other = earlier->volumes[i];
    if (strcmp(PB_STR(other->target), PB_STR(mount->target)) == 0 || strcmp(PB_STR(other->source), PB_STR(mount->source)) == 0)
      return true;
  }
  return false;
}
