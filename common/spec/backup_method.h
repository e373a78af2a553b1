/* Which backups read a snapshot. The keeper and the agent must agree on this. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_BACKUP_METHOD_H
#define ORCA_COMMON_SPEC_BACKUP_METHOD_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* A finished dump does not change, but the volumes beside it do. */
static inline bool backup_method_needs_snapshot(Model__BackupMethod method, size_t volumes) {
  return method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT || (method == MODEL__BACKUP_METHOD__METHOD_DUMP && volumes > 1);
}

#endif
