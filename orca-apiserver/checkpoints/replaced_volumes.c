#include "orca-apiserver/checkpoints/replaced_volumes.h"

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"

void checkpoint_replaced_volumes(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct replaced_volumes *ret) {
  struct snapshot_parts parts;
  snapshot_parts_find(cache, checkpoint->project, PB_STR(checkpoint->snapshot), &parts);
  *ret = (struct replaced_volumes){.are_all_recovered = parts.count > 0};

  for (size_t i = 0; i < parts.count; i++) {
    const Model__VolumeRecord *volume = parts.records[i];
    bool is_rebuilt_replica = parts.copies[i]->snapshot->database && volume->reset_ms;
    bool is_replaced = volume->replaced_ms > checkpoint->created_ms && !is_rebuilt_replica;
    if (is_replaced)
      ret->records[ret->count++] = volume;

    if (is_replaced && !volume->reset_ms)
      ret->recovered = volume;
    else
      ret->are_all_recovered = false;
  }
}
