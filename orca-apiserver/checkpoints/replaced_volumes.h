/* Finds the volumes of a checkpoint that a user has reset, reverted or restored since it was taken. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_REPLACED_VOLUMES_H
#define ORCA_APISERVER_CHECKPOINTS_REPLACED_VOLUMES_H

#include "orca-apiserver/state/volumes/volume_operation.h"

struct replaced_volumes { /* borrowed from the cache */
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX];
  size_t count;
  const Model__VolumeRecord *recovered; /* one of them that was reverted or restored, or NULL */
  bool are_all_recovered;               /* of all volumes of the checkpoint */
};

void checkpoint_replaced_volumes(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct replaced_volumes *ret);

#endif
