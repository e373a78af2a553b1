/* The second stage of a verification: after the files have passed, the service starts on them in a sandbox and its database is checked.
 * The functions change the record that they are given, which the caller writes in the same transaction. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_BACKUPS_BACKUP_VERIFY_H
#define ORCA_APISERVER_CONTROLLERS_BACKUPS_BACKUP_VERIFY_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

/* Takes the result of the first stage. */
void backup_verify_take_files(const struct backup_run *run, Model__Backup *record, struct storec_txn *txn);
/* Returns whether it has changed the record. node: where a sandbox is created if there is none yet. */
bool backup_verify_advance(struct backup_run *run, Model__Backup *record, const char *node, struct storec_txn *txn);
/* Releases the sandboxes of verifications that have ended, or whose backup is gone. */
void backup_verify_release_sandboxes(const struct api_cache *cache, struct storec_txn *txn);

#endif
