#include "common/spec/backup_expiry.h"

#include <time.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)

static bool keeps(struct expiry_rule *rule, int64_t period) {
  if (!rule->left || period == rule->last_period)
    return false;
  rule->left--;
  rule->last_period = period;
  return true;
}

static int64_t month_of(int64_t ms) {
  struct tm tm = {0};
  gmtime_r(&(time_t){(time_t)(ms / 1000)}, &tm);
  return (int64_t)tm.tm_year * 12 + tm.tm_mon;
}

struct backup_expiry backup_expiry_begin(const Model__BackupPolicy *policy) {
  static const Model__BackupPolicy defaults = MODEL__BACKUP_POLICY__INIT;
  policy = policy ? policy : &defaults;
  const struct expiry_rule least = {PB_GET(policy, keep_min, SPEC_BACKUP_KEEP_MIN), -1};
  return (struct backup_expiry){.within_ms = PB_GET(policy, retention_days, SPEC_BACKUP_RETENTION_DAYS) * DAY_MS,
                                .any = least,
                                .last = least,
                                .daily = {policy->keep_daily, -1},
                                .weekly = {policy->keep_weekly, -1},
                                .monthly = {policy->keep_monthly, -1}};
}

bool backup_expiry_next(struct backup_expiry *e, int64_t time_ms, bool complete) {
  bool kept = keeps(&e->any, ++e->seen);
  e->newest_ms = e->newest_ms ? e->newest_ms : time_ms;
  if (complete) {
    e->newest_complete_ms = e->newest_complete_ms ? e->newest_complete_ms : time_ms;
    kept |= keeps(&e->last, e->seen);
    kept |= keeps(&e->daily, time_ms / DAY_MS);
    kept |= keeps(&e->weekly, (time_ms / DAY_MS + 3) / 7); /* weeks begin on Monday, and 1970 began on a Thursday */
    kept |= keeps(&e->monthly, month_of(time_ms));
  }
  return !kept && time_ms <= (complete ? e->newest_complete_ms : e->newest_ms) - e->within_ms;
}
