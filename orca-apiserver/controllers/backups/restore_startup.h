/* The last stage of a restore: waits until the services that use the restored volumes work. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_BACKUPS_RESTORE_STARTUP_H
#define ORCA_APISERVER_CONTROLLERS_BACKUPS_RESTORE_STARTUP_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

/* Whether a restore that has replaced its volumes has this stage. Sandboxes and disaster recovery wait for their services themselves. */
bool restore_startup_applies(const Model__Backup *record);
/* Returns true when the stage has ended, and has then written its result into record->restore. */
bool restore_startup_advance(struct backup_run *run, Model__Backup *record);

#endif
