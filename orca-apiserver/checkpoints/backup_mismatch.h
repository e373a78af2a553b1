/* Finds the data rollbacks and release commands that a volume backup does not reflect. Threads: the loop's. */
#ifndef ORCA_APISERVER_CHECKPOINTS_BACKUP_MISMATCH_H
#define ORCA_APISERVER_CHECKPOINTS_BACKUP_MISMATCH_H

#include "orca-apiserver/checkpoints/workloads.h"

/* Returns why the backup may not match the deployed revisions, with the remedy, or NULL. The caller frees it. */
char *backup_mismatch(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup);

/* Returns the commands that replace the backups which a rollback has outdated, or NULL. The caller frees them. `undo` may be NULL. */
char *backup_mismatch_commands(const struct api_cache *cache, const Model__Checkpoint *undo);

#endif
