/* The next step of the open work on one record: a backup, a restore or a proof. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_WORK_H
#define ORCA_APISERVER_BACKUP_BACKUP_WORK_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

/* When the record's work of this kind was requested. 0: it has none that is open. */
int64_t backup_open_since(const Model__Backup *backup, Node__BackupWork kind);
/* Whether the run's call, or its result, is still wanted: its volumes are held, and its operation is in the same phase. */
bool backup_work_is_current(const struct api_cache *cache, const Model__Backup *backup, const struct backup_run *run);
/* Returns the stored progress of an unfinished backup, for a master that does not lead. */
struct backup_progress backup_stored_progress(const struct api_cache *cache, const Model__Backup *backup);
/* For a run without a call or a result. Returns a transaction to commit, or NULL: the run then waits, has its call, or has ended. */
struct storec_txn *backup_work_advance(const struct controller_context *ctx, const Model__Backup *backup, struct backup_run *run);

#endif
