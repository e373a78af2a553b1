/* A restore as an operation on volumes (volume_operation.h): its beginning, and what follows from its phases. Each function changes the record that
 * it is given, which the caller writes in the edit's transaction. Threads: pure functions. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_RESTORE_H
#define ORCA_APISERVER_BACKUP_BACKUP_RESTORE_H

#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

#define BACKUP_OPERATION_MAX 48
/* Of the hold for a backup, with attempt 0, or of a restore. */
void backup_operation_id(const Model__Backup *backup, int64_t requested_ms, uint32_t attempt, char out[BACKUP_OPERATION_MAX]);

/* Begins an operation for record->restore. After an error the transaction is of no use. */
int backup_restore_begin(struct volume_edit *edit, Model__Backup *record, struct err *err);
/* The keeper has ended the work of the phase FILL or LOAD. error: "" after a success. */
void backup_restore_end_phase(struct volume_edit *edit, Model__Backup *record, const struct volume_group *group, const char *error);
/* restore_hook may have run in part, and may not bear a repetition on the same data: the restore begins again with new copies. */
void backup_restore_repeat(struct volume_edit *edit, Model__Backup *record, const struct volume_group *group);
/* The operation holds no volume any more. Returns whether the restore has ended; else another operation is to begin. */
bool backup_restore_conclude(const struct api_cache *cache, Model__Backup *record, int64_t now_ms);

/* In the phase LOAD: 0 when the loader is ready. -1 with ERR_BUSY: not yet; with another code: it will not become ready. */
int backup_restore_check_loader(const struct api_cache *cache, const Model__Backup *record, const struct volume_group *group, int64_t now_ms,
                                struct err *err);

#endif
