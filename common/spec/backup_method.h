/* Properties of backups that the daemons must agree on. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_BACKUP_METHOD_H
#define ORCA_COMMON_SPEC_BACKUP_METHOD_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* How long the agent and the keeper wait for each other during a restore, which would otherwise restart while its service is down. */
#define RESTORE_SILENCE_MAX_S 30

/* A finished dump does not change, but the volumes beside it do. */
static inline bool backup_method_needs_snapshot(Model__BackupMethod method, size_t volumes) {
  return method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT || (method == MODEL__BACKUP_METHOD__METHOD_DUMP && volumes > 1);
}

/* Returns whether every backup of the service lacks the same data, so that an older one is no better. */
static inline bool backup_gap_is_inherent(Model__BackupGap gap) {
  return gap == MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME || gap == MODEL__BACKUP_GAP__GAP_LOSSY;
}

#endif
