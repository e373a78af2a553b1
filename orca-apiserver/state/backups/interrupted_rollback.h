/* A cluster backup can contain a data rollback that has stopped its services, but has not switched yet. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_INTERRUPTED_ROLLBACK_H
#define ORCA_APISERVER_STATE_BACKUPS_INTERRUPTED_ROLLBACK_H

#include "orca-apiserver/state/backups/backup_recovery.h"

/* If `operation` is such a rollback, starts the services and jobs that match the recovered data, and reports the others as steps of `recovery`.
 * Call it after volumes_release_cluster(). */
void interrupted_rollback_release(struct volume_edit *edit, const struct recovery_plan *plan, const Model__Operation *operation,
                                  Model__Operation *recovery);

#endif
