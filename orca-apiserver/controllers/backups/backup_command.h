/* Backups and proofs of a service that makes them itself: [service.backup] `command` and `verify_command` run in one of its instances, as
 * `orcactl exec` would run them. A call that is cancelled or loses its connection ends the command. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_COMMAND_H
#define ORCA_APISERVER_BACKUP_BACKUP_COMMAND_H

#include "orca-apiserver/controllers/backups/backup_runs.h"

/* Starts the command, lets the run wait, or ends it. */
void backup_command_advance(const Model__Backup *backup, struct backup_run *run);
/* Ends a command that has run for longer than hook_timeout. */
void backup_command_check_time(struct backup_run *run);
/* Takes what a command that has succeeded says of its backup. */
void backup_command_take_result(const struct backup_run *run, Model__Backup *backup);
/* The same for the end of its output: the last line counts if it is a JSON object. */
void backup_command_read_output(const char *text, size_t len, Model__Backup *backup);

#endif
