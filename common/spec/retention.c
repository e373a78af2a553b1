#include "common/spec/retention.h"

#include <string.h>
#include <time.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)

struct rule { /* keeps the newest snapshot of each of so many periods */
  uint32_t left;
  int64_t last_period;
};

static bool keeps(struct rule *rule, int64_t period) {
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

/* A backup that was begun again may have left a snapshot in its first attempt. */
static bool is_repeated(Node__BackupSnapshot *const *snapshots, size_t count, size_t at) {
  const Node__BackupSnapshot *s = snapshots[at];
  for (size_t i = at + 1; s->number && i < count; i++)
    if (snapshots[i]->number == s->number && snapshots[i]->requested_ms == s->requested_ms && !snapshots[i]->gap)
      return true;
  return false;
}

void retention_choose(const Model__BackupPolicy *policy, Node__BackupSnapshot *const *snapshots, size_t count, const char *slot, int64_t now_ms,
                      bool *expired) {
  static const Model__BackupPolicy defaults = MODEL__BACKUP_POLICY__INIT;
  policy = policy ? policy : &defaults;
  int64_t within_ms = PB_GET(policy, retention_days, SPEC_BACKUP_RETENTION_DAYS) * DAY_MS, newest_ms = 0, newest_complete_ms = 0;
  struct rule any = {PB_GET(policy, keep_min, SPEC_BACKUP_KEEP_MIN), -1}, last = any;
  struct rule daily = {policy->keep_daily, -1}, weekly = {policy->keep_weekly, -1}, monthly = {policy->keep_monthly, -1};
  for (size_t i = count; i-- > 0;) {
    const Node__BackupSnapshot *s = snapshots[i];
    expired[i] = false;
    if (strcmp(PB_STR(s->slot), slot) != 0 || s->time_ms > now_ms)
      continue;
    if (is_repeated(snapshots, count, i)) {
      expired[i] = true;
      continue;
    }
    bool kept = keeps(&any, (int64_t)i);
    newest_ms = newest_ms ? newest_ms : s->time_ms;
    if (!s->gap) {
      newest_complete_ms = newest_complete_ms ? newest_complete_ms : s->time_ms;
      kept |= keeps(&last, (int64_t)i);
      kept |= keeps(&daily, s->time_ms / DAY_MS);
      kept |= keeps(&weekly, (s->time_ms / DAY_MS + 3) / 7); /* weeks begin on Monday, and 1970 began on a Thursday */
      kept |= keeps(&monthly, month_of(s->time_ms));
    }
    expired[i] = !kept && s->time_ms <= (s->gap ? newest_ms : newest_complete_ms) - within_ms;
  }
}
