/* Which steps the keeper may ask for in a task, and their commands. The keeper names no program, option or secret: with its key nobody gets more
 * than the task that a master has assigned. Threads: pure functions. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_COMMANDS_H
#define ORCA_AGENT_BACKUP_BACKUP_COMMANDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "proto/keeper.pb-c.h"

#define BACKUP_TARGET_MOUNT "/target"
#define BACKUP_RESTORE_ROOT "/restore" /* restic also restores the owner and mode of /volumes, so that folder can't be on the read-only root */

int backup_task_check(const Node__BackupTask *task, struct err *err);
int backup_step_check(const Node__BackupTask *task, const Keeper__BackupStep *step, struct err *err);

bool backup_step_is_hook(const Keeper__BackupStep *step); /* it runs in a container of the service's instance */
bool backup_needs_snapshot(const Node__BackupTask *task);
bool backup_task_fills_volumes(const Node__BackupTask *task);
const char *backup_folder(const Node__BackupTask *task, const Keeper__BackupStep *step);                /* of the step's target; "": it has none */
void backup_volume_path(const Node__BackupTask *task, const Node__BackupVolume *volume, char out[128]); /* in the task's container */

#define BACKUP_ENV_MAX 10u
struct backup_command {
  char **argv;
  size_t argc;
  char *env[BACKUP_ENV_MAX]; /* ends with NULL; has the secrets */
  int64_t timeout_ms;
};
/* For a checked step that is a hook in the instance's container, or runs in the task's. */
void backup_command_init(struct backup_command *command, const Node__BackupTask *task, const Keeper__BackupStep *step);
void backup_command_fini(struct backup_command *command); /* wipes the environment */

#endif
