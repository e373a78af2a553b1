/* Which snapshots retention removes, by the rules of common/spec/backup_expiry.h. Threads: pure functions. */
#ifndef ORCA_KEEPER_BACKUP_RETENTION_H
#define ORCA_KEEPER_BACKUP_RETENTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/node.pb-c.h"

/* Sets expired[i] for each snapshot of the slot that goes. snapshots: oldest first. policy may be NULL. Snapshots that are newer than now_ms, by
 * a wrong clock, stay, and make no other one go. */
void retention_choose(const Model__BackupPolicy *policy, Node__BackupSnapshot *const *snapshots, size_t count, const char *slot, int64_t now_ms,
                      bool *expired);

#endif
