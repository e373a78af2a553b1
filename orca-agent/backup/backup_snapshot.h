/* The snapshot of the current backup task, for which backup_needs_snapshot() holds. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_SNAPSHOT_H
#define ORCA_AGENT_BACKUP_BACKUP_SNAPSHOT_H

#include "orca-agent/backup/backup_context.h"
#include "orca-agent/snapshots/snapshot.h"
#include "proto/node.pb-c.h"

/* The callback is not called if this returns -1. */
int backup_snapshot_take(struct backup_context *ctx, const Node__BackupTask *task, snapshot_fn *done, void *arg, struct err *err);

/* Call it after restic's container has been removed. */
void backup_snapshot_release(struct backup_context *ctx, const Node__BackupTask *task, snapshot_fn *done, void *arg);

#endif
