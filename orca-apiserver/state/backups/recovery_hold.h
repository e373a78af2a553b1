/* The hold of a cluster whose state was restored: its records may be older than what the nodes have. Decides which copy of each volume stays
 * active. Threads: pure functions. */
#ifndef ORCA_APISERVER_BACKUP_RECOVERY_HOLD_H
#define ORCA_APISERVER_BACKUP_RECOVERY_HOLD_H

#include "orca-apiserver/state/backups/copy_evidence.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

/* See cluster_is_held(). */
void volumes_hold_cluster(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn);

/* A volume's outcome at the end of the hold. Pointers are borrowed from the cache. */
struct volume_outcome {
  const char *node;                  /* that has a copy to keep; NULL: no reachable node has one */
  const Model__VolumeCopy *copy;     /* that is active afterwards; NULL: none, or storage that nodes do not list */
  bool undecided;                    /* the user must choose the data, so no copy is active and nothing is restored */
  struct volume_use_trace later_use; /* a cause of `undecided`: another node had the volume after the state was saved */
  const char *also_used_on;          /* a cause of `undecided`: this second node uses another copy */
};
struct volume_outcome volume_hold_outcome(const struct api_cache *cache, const Model__VolumeRecord *record);

/* Ends the hold. Operations of the restored state are dropped, and each volume gets its outcome. */
void volumes_release_cluster(struct volume_edit *edit);

/* Creates the lost record of a volume that the restored state lacks. backup: the backup to restore it from, or NULL. */
void volume_create_lost(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__Backup *backup);

#endif
