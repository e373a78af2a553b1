/* The task that may have left something behind, in STATE_DIR/agent/backup-task, for the next agent. It has no secrets. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_JOURNAL_H
#define ORCA_AGENT_BACKUP_BACKUP_JOURNAL_H

#include "common/err.h"
#include "proto/node.pb-c.h"

/* Returns when it is on the disk. task NULL: there is none any more. */
int backup_journal_write(const char *state_dir, const Node__BackupTask *task, struct err *err);
/* *ret: NULL when there is none; the caller frees it. */
int backup_journal_read(const char *state_dir, Node__BackupTask **ret, struct err *err);

#endif
