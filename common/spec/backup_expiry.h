/* Which backups retention removes. Only complete ones count for keep_min, keep_daily, keep_weekly and keep_monthly, and retention_days are
 * counted back from the newest complete one: incomplete backups, or none at all, never make a complete one go. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_BACKUP_EXPIRY_H
#define ORCA_COMMON_SPEC_BACKUP_EXPIRY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

struct expiry_rule { /* keeps the newest backup of each of so many periods */
  uint32_t left;
  int64_t last_period;
};

struct backup_expiry {
  int64_t within_ms, newest_ms, newest_complete_ms, seen;
  struct expiry_rule any, last, daily, weekly, monthly;
};

struct backup_expiry backup_expiry_begin(const Model__BackupPolicy *policy); /* policy may be NULL */
/* Whether this backup goes. Call it once for each, the newest first. */
bool backup_expiry_next(struct backup_expiry *expiry, int64_t time_ms, bool complete);

#endif
