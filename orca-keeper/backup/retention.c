#include "orca-keeper/backup/retention.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/backup_expiry.h"
#include "common/spec/backup_method.h"

static bool is_whole(const Node__BackupSnapshot *snapshot) {
  return !snapshot->gap || backup_gap_is_inherent(snapshot->gap);
}

/* These gaps may recur in every backup, which must not end the daily, weekly and monthly history. */
static bool belongs_in_history(const Node__BackupSnapshot *snapshot) {
  if (snapshot->gap == MODEL__BACKUP_GAP__GAP_HOOK)
    return snapshot->method == MODEL__BACKUP_METHOD__METHOD_LIVE;
  return is_whole(snapshot) || snapshot->gap == MODEL__BACKUP_GAP__GAP_INCONSISTENT || snapshot->gap == MODEL__BACKUP_GAP__GAP_IMAGES;
}

/* A backup that was begun again may have left a snapshot in its first attempt. */
static bool is_repeated(Node__BackupSnapshot *const *snapshots, size_t count, size_t at) {
  const Node__BackupSnapshot *s = snapshots[at];
  for (size_t i = at + 1; s->number && i < count; i++)
    if (snapshots[i]->number == s->number && snapshots[i]->requested_ms == s->requested_ms && is_whole(snapshots[i]))
      return true;
  return false;
}

void retention_choose(const Model__BackupPolicy *policy, Node__BackupSnapshot *const *snapshots, size_t count, const char *slot, int64_t now_ms,
                      bool *expired) {
  struct backup_expiry expiry = backup_expiry_begin(policy);
  struct backup_expiry history = expiry;

  for (size_t i = count; i-- > 0;) {
    const Node__BackupSnapshot *s = snapshots[i];
    bool counts = strcmp(PB_STR(s->slot), slot) == 0 && s->time_ms <= now_ms;
    expired[i] = counts && is_repeated(snapshots, count, i);
    if (!counts || expired[i])
      continue;

    bool leaves_history = backup_expiry_next(&history, s->time_ms, belongs_in_history(s));
    expired[i] = backup_expiry_next(&expiry, s->time_ms, is_whole(s)) && leaves_history;
  }
}
