/* Writes what a run has brought into the records: of the backup, of the others in its repositories, of the targets, and of its volumes. The run is
 * left as it is, so that a transaction that fails can be made again. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_RESULTS_H
#define ORCA_APISERVER_BACKUP_BACKUP_RESULTS_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

/* For a run that has ended, and whose work is still open. */
void backup_store_result(const struct controller_context *ctx, const struct backup_run *run, struct storec_txn *txn);
/* The event for the end of record->restore. */
void backup_announce_restore(const struct controller_context *ctx, const Model__Backup *record, struct storec_txn *txn);
void backup_announce_verification(const struct controller_context *ctx, const Model__Backup *backup, struct storec_txn *txn);

#endif
