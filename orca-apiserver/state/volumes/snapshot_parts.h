/* The copies that make up a snapshot, and the checks that snapshots and rollbacks share. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_SNAPSHOT_PARTS_H
#define ORCA_APISERVER_STATE_VOLUMES_SNAPSHOT_PARTS_H

#include "orca-apiserver/state/volumes/volume_operation.h"

#define SNAPSHOT_COPY_PREFIX "-snapshot" /* of the name of a copy that was created for a snapshot */

struct snapshot_parts { /* borrowed from the cache */
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX];
  const Model__VolumeCopy *copies[VOLUME_GROUP_MAX];
  size_t count;
};

void snapshot_parts_find(const struct api_cache *cache, const char *project, const char *id, struct snapshot_parts *ret);
/* Returns why the parts are not a complete snapshot, or NULL. One replica of each database may be missing. */
const char *snapshot_parts_problem(const struct snapshot_parts *parts);
/* Drops the dispensable copies that a rollback cannot reach. Their members start empty instead. */
void snapshot_parts_omit_lost_replicas(const struct api_cache *cache, struct snapshot_parts *parts);

/* Checks that the volume can be held, and that its node can take another copy. Fails with ERR_BUSY if a retry may succeed. */
int snapshot_check_volume(const struct api_cache *cache, const Model__VolumeRecord *record, struct err *err);

/* Returns the member that is the primary of managed PostgreSQL, or 0 unless there is exactly one. */
uint32_t snapshot_primary_member(const struct api_cache *cache, const char *project, const char *database);

#endif
