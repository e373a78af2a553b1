/* Operations that hold volumes: their beginning, their phases and their end. All of it is in the records, so any leader can continue.
 *
 * An operation fills new copies, and makes them the current ones in one transaction. Until then the current copies are untouched, and a failure only
 * discards the new ones. The replaced copies become old ones.
 *
 *   phase       what happens                                                     who ends it
 *   FILL        the users run; a backup or the current content is copied         the backup controller, or the move's runner
 *   STOP        the scheduler ends the users, and their node confirms it         volume_operation_step()
 *   FINISH      empty copies and clones are made; a move copies the rest         volume_operation_step(), or the move's runner
 *   LOAD        one instance of `loader` runs on the new copies: restore_hook    the backup controller
 *   UNLOAD      that instance ends                                               volume_operation_step()
 *   WRITE_BACK  storage of a driver gets the new content. It can't be undone,    volume_operation_step()
 *               so it is repeated until it succeeds
 *
 * The owner of a rollback ends its phases FILL and FINISH (volume_rollback.h). Backups and snapshots only read, and have no phases.
 * Phases without work are skipped. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_OPERATION_H
#define ORCA_APISERVER_VOLUMES_VOLUME_OPERATION_H

#include "orca-apiserver/state/volumes/volume_edit.h"

#define VOLUME_GROUP_MAX 64 /* volumes of one operation */

struct volume_group {                      /* borrowed from the cache */
  const Model__VolumeOperation *operation; /* the first record's */
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX];
  size_t count;
};
/* false: no volume is held by this operation. */
bool volume_group_find(const struct api_cache *cache, const char *project, const char *id, struct volume_group *ret);
/* Returns whether the nodes have reported the copies that the operation fills. */
bool volume_group_is_reported(const struct api_cache *cache, const struct volume_group *group);
/* The operation after its end, until the next one on its volumes ends. NULL: it is not known. */
const Model__VolumeOperation *volume_operation_result(const struct api_cache *cache, const char *project, const char *id);

/* Holds a ready volume for a backup that `node` makes; that node's agent then lets a container read the current copy. -1 with ERR_BUSY: another
 * operation holds it; with ERR_CONFLICT: it is not ready. A restore takes the hold away if that node is gone. */
int volume_hold_for_backup(struct volume_edit *edit, const Model__VolumeRecord *record, const char *id, const char *backup, const char *node,
                           struct err *err);

/* Fails with ERR_BUSY, naming the backup or snapshot that holds the volume. */
int volume_busy_with_reader(const Model__VolumeRecord *record, struct err *err);

/* Gives an opened record an operation with the common fields of `shared`, in its first phase. The caller sets the fields that differ. */
Model__VolumeOperation *volume_operation_join(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared);

/* Returns whether the nodes have completed the work of the current phase. */
bool volume_operation_phase_is_done(const struct api_cache *cache, const struct volume_group *group);
/* Ends the current phase. For a backup that is the end of its hold. */
void volume_operation_advance(struct volume_edit *edit, const struct volume_group *group);
/* Ends the operation, and leaves the volumes as they were. Not in the phase WRITE_BACK, where it does nothing. */
void volume_operation_fail(struct volume_edit *edit, const struct volume_group *group, const char *error);
/* Does what follows from the nodes' reports and the time. seen_ms: when this master first saw the current phase. The phase's time limits
 * count from then at the earliest, because the master that began it may have a slow clock. */
void volume_operation_step(struct volume_edit *edit, const struct volume_group *group, int64_t seen_ms);

#endif
