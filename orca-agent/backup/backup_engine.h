/* Carries out a step of a backup's task with Docker. This is all that backups do outside of the agent's memory, but for backup_journal.h: a
 * simulation replaces these two functions. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_ENGINE_H
#define ORCA_AGENT_BACKUP_BACKUP_ENGINE_H

#include "orca-agent/backup/backup_context.h"
#include "proto/keeper.pb-c.h"

struct backup_engine_ops {
  void (*output)(void *arg, int stream, const uint8_t *data, size_t len); /* 1: stdout, 2: stderr */
  void (*ended)(void *arg, const Keeper__StepEnd *end);                   /* exactly once */
};

struct backup_engine_step;
/* The step has passed backup_step_check(). container: the id of the one that a command runs in. task is borrowed until the end,
 * the others until the return. Never calls back before it returns. The result is valid until `ended`. */
struct backup_engine_step *backup_engine_run(struct backup_context *ctx, const Node__BackupTask *task, const Keeper__BackupStep *step,
                                             const char *container, const struct backup_engine_ops *ops, void *arg);
/* Kills the step's command, if it has one. `ended` follows later. */
void backup_engine_abort(struct backup_engine_step *step);

#endif
