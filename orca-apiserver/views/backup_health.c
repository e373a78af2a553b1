#include "orca-apiserver/views/backup_health.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/backup_keys.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/backups/backup_targets.h"
#include "orca-apiserver/views/volume_view.h"

enum weight { NO_TARGET = 4, NOT_YET = 12, STOPPED = 14, NO_KEY = 35, OVERDUE = 52, FAILED = 54, UNPROVEN = 56, HELD = 97 };

struct review {
  const struct api_cache *cache;
  int64_t now_ms;
  struct health_summary *summary; /* either this */
  struct doctor_report *report;   /* or this */
  bool (*sees)(void *arg, const char *project);
  void *arg;
  size_t findings;
};

__attribute__((format(printf, 4, 5))) static void note(struct review *r, enum weight weight, const char *command, const char *fmt, ...) {
  char text[600];
  va_list list;
  va_start(list, fmt);
  text_vformat_elided(text, sizeof text, fmt, list);
  va_end(list);
  r->findings++;
  if (r->report)
    doctor_add(r->report, (int)weight >= HEALTH_WRONG ? DOCTOR_WRONG : DOCTOR_WARNING, "backups", command, "%s", text);
  else if (weight == HELD || weight == NO_KEY)
    health_summary_add(r->summary, (int)weight, "%s: %s", text, command);
  else
    health_summary_add(r->summary, (int)weight, "%s", text);
}

/* Returns whether it has found one. */
static bool review_failures(struct review *r, const struct backup_summary *s, const char *what, const char *command) {
  bool failed = s->newest && *PB_STR(s->newest->error);
  if (failed)
    note(r, FAILED, command, "the last backup of %s failed: %s", what, s->newest->error);
  if (s->unproven)
    note(r, UNPROVEN, command, "the backup of %s can't be restored: %s", what, PB_STR(s->unproven->verify->error));
  return failed || s->unproven;
}

static void name_volumes(const struct backup_subject *subject, const struct backup_part *part, char *out, size_t size) {
  char id[VOLUME_ID_MAX];
  if (!part->count) {
    snprintf(out, size, "%.63s/%.63s, which uses its own backup command, has", subject->project, subject->name);
    return;
  }
  volume_record_id(id, part->volumes[0]);
  if (part->count == 1)
    snprintf(out, size, "volume %s has", id);
  else
    snprintf(out, size, "volume %s and %zu more have", id, part->count - 1);
}

/* A shared volume may be in the backup of another service. */
static bool all_volumes_have_backups(const struct api_cache *cache, const struct backup_part *part) {
  for (size_t i = 0; i < part->count; i++)
    if (!volume_last_backup(cache, part->volumes[i]))
      return false;
  return part->count > 0;
}

/* Returns whether the part has a backup. */
static bool review_part(struct review *r, const struct backup_subject *subject, const struct backup_part *part) {
  char what[200], command[200], volumes[VOLUME_ID_MAX + 60];
  struct backup_summary s;
  snprintf(what, sizeof what, "%.63s/%.63s%s%.63s", subject->project, subject->name,
           part->member  ? ", member "
           : *part->slot ? " on "
                         : "",
           part->slot);
  snprintf(command, sizeof command, "`orcactl backup create %.63s/%.63s`", subject->project, subject->name);
  backup_summary_of_part(r->cache, subject->project, subject->name, part->slot, &s);
  if (review_failures(r, &s, what, command))
    return s.complete;
  name_volumes(subject, part, volumes, sizeof volumes);
  int64_t created_ms = part->count && part->volumes[0]->created_ms > subject->created_ms ? part->volumes[0]->created_ms : subject->created_ms;
  /* A schedule that has just been set up has had no time yet: its first backup is under way, or has failed. */
  bool overdue = s.newest && backup_overdue_ms(r->cache, subject->project, subject->name, s.complete ? s.complete->ended_ms : created_ms) < r->now_ms;
  const char *gap = s.newest ? backup_gap_reason(s.newest) : "";
  enum weight weight = !overdue ? NOT_YET : subject->service && subject->service->stopped ? STOPPED : OVERDUE;
  bool covered = s.complete;
  for (size_t i = 0; covered && i < part->count; i++) /* a volume may have been added since */
    covered = names_contain(s.complete->volumes, s.complete->n_volumes, part->volumes[i]->name) &&
              !backup_predates_volume(r->cache, s.complete, part->volumes[i]);
  if (!s.complete && !*gap && all_volumes_have_backups(r->cache, part))
    note(r, weight, command, "%s has no backup of its own: its volumes are only included in other services' backups", what);
  else if (!s.complete)
    note(r, weight, command, "%s no %sbackup%s%s", volumes, *gap ? "complete " : "", *gap ? ": " : "", gap);
  else if (overdue)
    note(r, weight, command, "%s no complete backup within the last two backup intervals%s%s", volumes, *gap ? ": " : "", gap);
  else if (!covered)
    note(r, NOT_YET, command, "%s has a volume that has not been backed up yet", what);
  else if (*gap)
    note(r, NOT_YET, command, "the last backup of %s is incomplete: %s", what, gap);
  else if (s.proven && s.proven->verify->note && s.proven->verify->depth == MODEL__VERIFY_DEPTH__DEPTH_FILES && !part->member)
    note(r, NOT_YET, "see `orcactl backup list`", "only the files in the backup of %s were verified: %s", what, s.proven->verify->note);
  return s.complete;
}

static void review_cluster(struct review *r, bool has_backups) {
  struct backup_summary s;
  backup_summary(r->cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, &s);
  if (!backup_has_cluster_key(r->cache)) {
    if (has_backups)
      note(r, NO_KEY, "run `orcactl backup key`", "no recovery key has been saved, so backups cannot be decrypted if all masters are lost");
  } else if (!review_failures(r, &s, "the cluster's state and keys", "see `orcactl backup list _/cluster`") && s.complete &&
             backup_overdue_ms(r->cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, s.complete->ended_ms) < r->now_ms) {
    note(r, OVERDUE, "see `orcactl backup list _/cluster`", "the cluster's state and keys have no backup within the last two backup intervals");
  }
}

static void review(struct review *r, const char *project) {
  struct backup_subjects all = backup_subjects(r->cache);
  struct backup_subject subject;
  char first[VOLUME_ID_MAX] = "";
  size_t volumes = 0, commands = 0;
  bool has_backups = false, has_targets = backup_has_targets(r->cache);
  if (cluster_is_held(r->cache)) {
    note(r, HELD, "run `orcactl backup restore --all` to continue", "the restored cluster is on hold");
    return;
  }
  while (backup_next_subject(&all, &subject)) {
    if ((project && strcmp(project, subject.project) != 0) || (r->sees && !r->sees(r->arg, subject.project)))
      continue;
    for (struct backup_part part = {0}; backup_next_part(r->cache, &subject, &part); volumes += part.count) {
      if (!part.count) {
        review_part(r, &subject, &part);
        commands++;
        continue;
      }
      if (!volumes)
        volume_record_id(first, part.volumes[0]);
      has_backups |= has_targets && review_part(r, &subject, &part);
    }
  }
  if (!has_targets && volumes)
    note(r, NO_TARGET, "add [[backup.targets]] to cluster.toml", "volume %s%s no backup: no backup target is configured", first,
         volumes > 1 ? " and others have" : " has");
  if (has_targets && !r->sees)
    review_cluster(r, has_backups);
  if (r->report && (volumes || commands) && !r->findings)
    doctor_add(r->report, DOCTOR_WELL, "backups", "", "each %s%s%s has a complete backup", volumes ? "volume" : "",
               volumes && commands ? " and each " : "", commands ? "service with a backup command" : "");
}

void backup_health_summary(struct health_summary *h, const struct api_cache *cache, int64_t now_ms, bool (*sees)(void *arg, const char *project),
                           void *arg) {
  review(&(struct review){.cache = cache, .now_ms = now_ms, .summary = h, .sees = sees, .arg = arg}, h->project);
}

void backup_health_check(struct doctor_report *report, const struct api_cache *cache, int64_t now_ms) {
  review(&(struct review){.cache = cache, .now_ms = now_ms, .report = report}, NULL);
}
