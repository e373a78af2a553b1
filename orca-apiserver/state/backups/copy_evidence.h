/* What nodes and backups reveal about a volume's copies while the cluster is held. Pointers are borrowed from the cache. Threads: pure functions. */
#ifndef ORCA_APISERVER_BACKUP_COPY_EVIDENCE_H
#define ORCA_APISERVER_BACKUP_COPY_EVIDENCE_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

/* Returns the copy as its node reports it, or NULL if that node is unreachable or lacks it. */
const Model__FoundCopy *copy_reported(const struct api_cache *cache, const Model__VolumeCopy *copy);

/* Returns whether the copy belongs to a snapshot, which never becomes the active copy. */
bool copy_is_snapshot(const Model__VolumeCopy *copy);
bool copy_is_candidate(const struct api_cache *cache, const Model__VolumeCopy *copy); /* for the active copy */
bool copy_is_in_use(const struct api_cache *cache, const Model__VolumeCopy *copy);
bool copy_is_untracked(const struct api_cache *cache, const Model__VolumeCopy *copy); /* the restored state lacked it */

/* Returns the time in the name that volume_add_copy() gives a copy, or 0 for a volume's first copy. */
int64_t copy_created_ms(const Model__VolumeCopy *copy);

/* Returns the standby sync that last wrote to the copy, or NULL if its node has no note of one. */
const Model__CopyNote *copy_last_sync(const struct api_cache *cache, const Model__VolumeCopy *copy);

/* Returns when the copy last became the active one, or 0 if neither its node nor the state knows. */
int64_t copy_activated_ms(const struct api_cache *cache, const Model__VolumeCopy *copy);

/* Returns the first known activation of another copy after that, or INT64_MAX. */
int64_t copy_replaced_ms(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy);

/* Returns the newest complete sync into one of the volume's copies on the node, or NULL. node NULL: on any node. */
const Model__CopyNote *node_last_complete_sync(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node);

int64_t volume_last_note_ms(const struct api_cache *cache, const Model__VolumeRecord *record);               /* 0: there is none */
const Model__Backup *volume_newest_backup(const struct api_cache *cache, const Model__VolumeRecord *record); /* that can be restored, or NULL */

/* Returns the volume's best backup by backup_is_preferred(), or NULL. It may be older than the newest backup. */
const Model__Backup *volume_preferred_backup(const struct api_cache *cache, const Model__VolumeRecord *record);

/* A backup or a note shows which node had the active copy at that time. */
struct volume_use_trace {
  const char *node; /* NULL: there is no trace */
  int64_t ms;
  const Model__Backup *backup; /* NULL: it is a note */
};

/* Returns the volume's newest trace, which may be the activation in the restored state. */
struct volume_use_trace volume_last_trace(const struct api_cache *cache, const Model__VolumeRecord *record);

enum volume_trace_kinds { TRACE_ANY, TRACE_NOTE }; /* TRACE_NOTE ignores a backup from another node than the copy's */

/* Returns the volume's newest trace if it is from another node than the copy's, and later than both the restored state and the copy's earliest
 * possible activation. Its time is the earliest among that node's later notes, the newest backup and the preferred backup. */
struct volume_use_trace volume_trace_elsewhere(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy,
                                               enum volume_trace_kinds kinds);

/* Returns whether another node created the preferred backup after the copy's last activation, and the volume's newest trace is
 * also a backup from another node. */
bool copy_was_replaced_before_backup(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy);

#endif
