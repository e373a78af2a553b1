#include "orca-apiserver/state/backups/backup_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/cron/cron.h"
#include "common/spec/backup_method.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/state/operations/operation.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define RETRY_MS (INT64_C(10) * 60 * 1000)
#define RETRIES 2u
#define CHANGE_DELAY_MS (INT64_C(60) * 1000)         /* from a deploy to the backup of the cluster */
#define FOLLOW_UP_DELAY_MS (INT64_C(10) * 1000)      /* after one that lacks the image of a concurrent deploy */
#define CHANGE_INTERVAL_MS (INT64_C(15) * 60 * 1000) /* between such backups */
#define SETTLE_MS 3000                               /* from the end of a rollout to the first backup by a command */

void backup_id(const Model__Backup *backup, char out[BACKUP_ID_MAX]) {
  snprintf(out, BACKUP_ID_MAX, "%.63s.%.63s.%" PRIu64, PB_STR(backup->project), PB_STR(backup->service), backup->number);
}

void backup_key(const Model__Backup *backup, char out[KEY_MAX]) {
  key_numbered(out, KEY_BACKUPS, PB_STR(backup->project), PB_STR(backup->service), backup->number);
}

const Model__Backup *backup_by_id(const struct api_cache *cache, const char *id, uint64_t *mod) {
  char text[BACKUP_ID_MAX], key[KEY_MAX], *end;
  snprintf(text, sizeof text, "%s", id);
  char *service = strchr(text, '.'), *number = service ? strchr(service + 1, '.') : NULL;
  if (!number || number[1] < '0' || number[1] > '9')
    return NULL;
  *service++ = *number++ = 0;
  uint64_t n = strtoull(number, &end, 10);
  if (*end || strlen(text) > 63 || strlen(service) > 63)
    return NULL;
  key_numbered(key, KEY_BACKUPS, text, service, n);
  return api_record_at(cache, API_BACKUPS, key, mod);
}

static bool is_failed(const char *error) {
  return *PB_STR(error) != 0;
}

bool backup_is_cluster(const Model__Backup *backup) {
  return strcmp(PB_STR(backup->project), BACKUP_CLUSTER_PROJECT) == 0;
}

bool backup_use_is_open(const Model__BackupUse *use) {
  return use && !use->ended_ms;
}

bool backup_copy_is_usable(const Model__BackupCopy *copy) {
  return *PB_STR(copy->snapshot) && !copy->lost;
}

bool backup_is_restorable(const Model__Backup *backup) {
  if (backup->by_command)
    return backup->ended_ms && !is_failed(backup->error);
  for (size_t i = 0; backup->ended_ms && i < backup->n_copies; i++)
    if (backup_copy_is_usable(backup->copies[i]))
      return true;
  return false;
}

bool backup_outlives_node(const Model__Backup *backup, const char *node) {
  for (size_t i = 0; i < backup->n_copies; i++) {
    const Model__BackupCopy *copy = backup->copies[i];
    if (backup_copy_is_usable(copy) && !*PB_STR(copy->error) && (*PB_STR(copy->target) != '/' || strcmp(PB_STR(backup->node), node) != 0))
      return true;
  }
  return false;
}

bool backup_is_whole(const Model__Backup *backup) {
  /* A partial dump has all that its release saved, so restores and verifications still choose it. */
  bool tolerated = backup->gap == MODEL__BACKUP_GAP__GAP_PARTIAL || backup_gap_is_inherent(backup->gap);
  return (!backup->gap || tolerated) && backup_is_restorable(backup);
}

bool backup_is_complete(const Model__Backup *backup) {
  return !is_failed(backup->error) && !backup->gap && backup_is_restorable(backup);
}

/* Numbers are safe from a wrong clock, but one that was found may have got its number late. */
bool backup_is_newer(const Model__Backup *backup, const Model__Backup *than) {
  if (!than)
    return true;
  bool by_number = !backup->found && !than->found && strcmp(PB_STR(backup->service), PB_STR(than->service)) == 0;
  return by_number || backup->ended_ms / 1000 == than->ended_ms / 1000 ? backup->number > than->number : backup->ended_ms > than->ended_ms;
}

void backup_use_add_note(Model__BackupUse *use, const char *note) {
  if (strstr(PB_STR(use->note), note))
    return;

  AUTO_FREE char *joined = xasprintf("%s%s%.800s", PB_STR(use->note), use->note ? "; " : "", note);
  pb_make_utf8(joined);
  api_set_text(&use->note, joined);
}

const char *backup_gap_text(Model__BackupGap gap) {
  static const char *const texts[] = {
      [MODEL__BACKUP_GAP__GAP_NONE] = "",
      [MODEL__BACKUP_GAP__GAP_PARTIAL] = "it is a partial dump from an earlier template, and may lack databases, users or routines",
      [MODEL__BACKUP_GAP__GAP_IMAGES] = "built or pushed images are missing",
      [MODEL__BACKUP_GAP__GAP_HOOK] = "its pre_hook was skipped because no instance was running",
      [MODEL__BACKUP_GAP__GAP_EXCLUDED] = "volumes were excluded on request",
      [MODEL__BACKUP_GAP__GAP_VOLUMES] = "some of the volumes are on another node",
      [MODEL__BACKUP_GAP__GAP_INCONSISTENT] = "inconsistent, since files were read while in use",
      [MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME] =
          "data in a VOLUME of the image is not backed up: mount a named volume there, or set `keep_image_volumes = false`",
      [MODEL__BACKUP_GAP__GAP_LOSSY] = "it lacks the rows of unlogged tables (PostgreSQL), or invalid views or exact FLOAT values (MySQL, MariaDB)",
      [MODEL__BACKUP_GAP__GAP_FILES] = "some files could not be read"};
  return (size_t)gap < sizeof texts / sizeof *texts ? texts[gap] : "some data is missing";
}

const char *backup_gap_reason(const Model__Backup *backup) {
  if (backup->gap == MODEL__BACKUP_GAP__GAP_HOOK && backup->method == MODEL__BACKUP_METHOD__METHOD_DUMP)
    return "no new dump was made, because the database was not running";
  if (backup->gap == MODEL__BACKUP_GAP__GAP_HOOK && backup->method == MODEL__BACKUP_METHOD__METHOD_LIVE && !backup->gap_detail)
    return "inconsistent and without a new dump";
  return backup->gap && backup->gap_detail ? backup->gap_detail : backup_gap_text(backup->gap);
}

/* `volume rename` gives a volume to member 1, or takes it back: its backups follow. NULL: that has not happened. */
static const char *slot_after_rename(const struct api_cache *cache, const Model__Backup *b) {
  if (!b->n_volumes || (*PB_STR(b->slot) && strcmp(b->slot, "1") != 0) || volume_exists(volume_get(cache, b->project, b->volumes[0], b->slot, NULL)))
    return NULL;
  if (!*PB_STR(b->slot))
    return volume_slot_member(cache, b->project, b->volumes[0], "1") && volume_exists(volume_get(cache, b->project, b->volumes[0], "1", NULL)) ? "1"
                                                                                                                                               : NULL;
  return strcmp(PB_STR(b->node), b->slot) != 0 && volume_exists(volume_get(cache, b->project, b->volumes[0], "", NULL)) ? "" : NULL;
}

const char *backup_restore_slot(const struct api_cache *cache, const Model__Backup *b) {
  const char *renamed = slot_after_rename(cache, b);
  if (renamed)
    return renamed;
  if (*PB_STR(b->slot) || !b->n_volumes || !*PB_STR(b->node) || volume_exists(volume_get(cache, b->project, b->volumes[0], "", NULL)))
    return PB_STR(b->slot);
  bool per_node = service_replicas_mode(api_cache_service(cache, b->project, b->service, NULL)) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
  return per_node || volume_exists(volume_get(cache, b->project, b->volumes[0], b->node, NULL)) ? b->node : "";
}

bool backup_has_volume(const struct api_cache *cache, const Model__Backup *b, const char *name, const char *slot) {
  return names_contain(b->volumes, b->n_volumes, name) && strcmp(backup_restore_slot(cache, b), slot) == 0;
}

bool backup_node_may_read(const struct api_cache *cache, const Model__Backup *backup, const char *node) {
  if (!node_can_work(cache, node))
    return false;
  return backup_is_cluster(backup) ? api_record(cache, API_MASTERS, node, NULL) != NULL
                                   : node_takes_project(api_cache_node(cache, node, NULL), PB_STR(backup->project));
}

/* Backups of volumes say nothing about a service that backs itself up now, nor the reverse, nor what an earlier service of its name has made. */
static bool is_of_present_kind(const struct api_cache *cache, const Model__Backup *b) {
  const Model__Service *service = api_cache_service(cache, PB_STR(b->project), PB_STR(b->service), NULL);
  if (!service)
    return !b->by_command;
  return backup_is_by_command(api_service_spec(cache, service)) ? b->by_command && b->requested_ms >= service->created_ms : !b->by_command;
}

bool backup_is_live_copy(const struct api_cache *cache, const Model__Backup *backup) {
  if (backup->by_command || !backup_is_restorable(backup))
    return false;
  if (backup->gap || backup->method)
    return backup->gap == MODEL__BACKUP_GAP__GAP_INCONSISTENT;

  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, PB_STR(backup->project), PB_STR(backup->service), NULL));
  return spec && (!spec->backup || (!spec->backup->n_pre_hook && !spec->backup->dump_volume));
}

/* A backup in which something is missing is the last resort. */
bool backup_is_preferred(const struct api_cache *cache, const Model__Backup *b, const Model__Backup *than) {
  if (!than)
    return true;

  bool live = backup_is_live_copy(cache, b);
  bool other_live = backup_is_live_copy(cache, than);
  if (live && other_live)
    return backup_is_newer(b, than);

  if (backup_is_whole(b) != backup_is_whole(than))
    return backup_is_whole(b);
  return live != other_live && !backup_is_whole(b) ? live : backup_is_newer(b, than);
}

bool backup_is_newest_whole(const struct api_cache *cache, const Model__Backup *backup) {
  bool live = backup_is_live_copy(cache, backup);
  if ((!backup_is_whole(backup) && !live) || !is_of_present_kind(cache, backup))
    return false;

  const Model__Backup *newest_whole = NULL;
  struct api_records all = api_records_of(cache, API_BACKUPS, PB_STR(backup->project), PB_STR(backup->service));
  for (const Model__Backup *b; (b = api_next(&all));) {
    if (b->by_command != backup->by_command || strcmp(backup_restore_slot(cache, b), backup_restore_slot(cache, backup)) != 0)
      continue;
    if (backup_is_newer(b, backup) && (backup_is_whole(b) || (live && backup_is_live_copy(cache, b))))
      return false;
    if (backup_is_whole(b) && backup_is_newer(b, newest_whole))
      newest_whole = b;
  }

  /* An inconsistent backup takes the place of an older one that is no more consistent. */
  return backup_is_whole(backup) || (newest_whole && backup_is_live_copy(cache, newest_whole));
}

/* The records of volumes from before recorded_ms, and of those in a backup that a scan has found, may be younger than their data. */
bool backup_predates_volume(const struct api_cache *cache, const Model__Backup *backup, const Model__VolumeRecord *volume) {
  const Model__StorageState *storage = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (!storage || backup->found || backup->ended_ms <= storage->recorded_ms || backup->ended_ms >= volume->created_ms)
    return false;

  const Model__BackupUse *use = backup->restore;
  bool restored = use && !is_failed(use->error) && !*PB_STR(use->to) && use->ended_ms >= volume->created_ms;
  return !restored;
}

/* ---- summaries ---- */

const char *backup_sandbox_error(const Model__Backup *backup) {
  return backup->verify && backup->verify->files_ms ? backup->verify->error : NULL;
}

/* Matching checksums do not show that a service which failed in a sandbox works now. */
static bool clears_failure(const Model__Backup *passed, const Model__Backup *failed) {
  bool untested = passed->verify->files_ms && passed->verify->depth != MODEL__VERIFY_DEPTH__DEPTH_APPLICATION;

  /* The check of a lossy backup always ends with a warning. */
  if (passed->verify->files_ms && *PB_STR(passed->engine) && passed->gap != MODEL__BACKUP_GAP__GAP_LOSSY)
    untested |= !names_contain(passed->verify->checks, passed->verify->n_checks, passed->engine);
  return !untested || !backup_sandbox_error(failed);
}

static bool is_proven_later(const Model__Backup *b, const Model__Backup *than) {
  return !than || b->verify->ended_ms > than->verify->ended_ms;
}

static bool is_testable(const Model__Backup *b) {
  return !is_failed(b->error) && backup_is_whole(b) && b->gap != MODEL__BACKUP_GAP__GAP_PARTIAL;
}

void backup_summary_of_part(const struct api_cache *cache, const char *project, const char *service, const char *slot, struct backup_summary *ret) {
  struct api_records list = api_records_of(cache, API_BACKUPS, project, service);
  *ret = (struct backup_summary){0};
  for (const Model__Backup *b; (b = api_next(&list));) {
    const Model__BackupUse *proof = b->verify && b->verify->ended_ms ? b->verify : NULL;
    if (!b->ended_ms || strcmp(backup_restore_slot(cache, b), slot) != 0 || !is_of_present_kind(cache, b))
      continue;
    if ((b->gap != MODEL__BACKUP_GAP__GAP_EXCLUDED || is_failed(b->error)) && backup_is_newer(b, ret->newest))
      ret->newest = b;
    if (backup_is_complete(b) && backup_is_newer(b, ret->complete))
      ret->complete = b;
    if (is_testable(b) && backup_is_newer(b, ret->testable))
      ret->testable = b;
    if (proof && !is_failed(proof->error) && backup_is_whole(b) && is_proven_later(b, ret->proven))
      ret->proven = b;
    if (proof && is_failed(proof->error) && backup_is_restorable(b) && is_proven_later(b, ret->unproven))
      ret->unproven = b;
  }
  if (ret->unproven && ret->proven && is_proven_later(ret->proven, ret->unproven) && clears_failure(ret->proven, ret->unproven))
    ret->unproven = NULL;
}

static unsigned badness(const Model__Backup *b) {
  return !b ? 0 : is_failed(b->error) ? 3 : b->gap ? 2 : 1;
}

void backup_summary(const struct api_cache *cache, const char *project, const char *service, struct backup_summary *ret) {
  struct backup_subject subject;
  struct backup_part part = {0};
  struct backup_summary other;
  bool has_part = backup_subject_find(cache, project, service, &subject) && backup_next_part(cache, &subject, &part);
  backup_summary_of_part(cache, project, service, has_part ? part.slot : "", ret);
  while (has_part && backup_next_part(cache, &subject, &part)) {
    backup_summary_of_part(cache, project, service, part.slot, &other);
    if (badness(other.newest) > badness(ret->newest))
      ret->newest = other.newest;
    if (ret->complete && (!other.complete || other.complete->ended_ms < ret->complete->ended_ms))
      ret->complete = other.complete;
    if (ret->proven && (!other.proven || is_proven_later(ret->proven, other.proven)))
      ret->proven = other.proven;
    if (other.unproven)
      ret->unproven = other.unproven;
  }
}

static bool failed_to_read_after(const Model__BackupUse *use, int64_t since_ms) {
  return use && is_failed(use->error) && !operation_error_is_cancellation(use->error) && !use->files_ms && use->ended_ms >= since_ms;
}

bool backup_repository_is_suspect(const struct api_cache *cache, const char *project, const char *service) {
  struct api_records all = api_records_of(cache, API_BACKUPS, project, service);
  int64_t sound_ms = 0;
  for (const Model__Backup *backup; (backup = api_next(&all));)
    if (!backup->found && !is_failed(backup->error) && backup_is_restorable(backup) && backup->requested_ms > sound_ms)
      sound_ms = backup->requested_ms;

  all = api_records_of(cache, API_BACKUPS, project, service);
  for (const Model__Backup *backup; (backup = api_next(&all));) {
    bool found_damaged = backup->found && is_failed(backup->error) && backup->requested_ms > sound_ms;
    if (found_damaged || failed_to_read_after(backup->verify, sound_ms) || failed_to_read_after(backup->restore, sound_ms))
      return true;
  }
  return false;
}

const Model__Backup *backup_newest_of_cluster(const struct api_cache *cache) {
  struct api_records all = api_records_of(cache, API_BACKUPS, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME);
  const Model__Backup *newest = NULL;

  for (const Model__Backup *backup; (backup = api_next(&all));)
    if (backup_is_restorable(backup) && backup_is_newer(backup, newest))
      newest = backup;
  return newest;
}

bool backup_project_is_temporary(const struct api_cache *cache, const char *project) {
  const Model__Project *record = api_record(cache, API_PROJECTS, project, NULL);
  return (record && record->sandbox) || backup_is_of_preview(cache, project);
}

/* ---- the schedule ---- */

/* The newest backup that the schedule made, and how many such ones before it have failed without a success between them. */
static const Model__Backup *last_scheduled(const struct api_cache *cache, const char *project, const char *service, const char *slot,
                                           unsigned *ret_failures) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BACKUPS, project, service, &count);
  const Model__Backup *last = NULL;
  bool counting = true;
  *ret_failures = 0;
  for (size_t i = count; i-- > 0 && (counting || last->found);) {
    const Model__Backup *b = API_MSG(&list[i], Model__Backup);
    if (strcmp(PB_STR(b->by), BACKUP_BY_SCHEDULE) != 0 || strcmp(PB_STR(b->slot), slot) != 0 || !is_of_present_kind(cache, b))
      continue;
    if (!last || (last->found && b->requested_ms > last->requested_ms)) {
      last = b;
      counting = true;
    }
    counting = counting && b->ended_ms && is_failed(b->error);
    *ret_failures += counting;
  }
  return last;
}

bool backup_has_targets(const struct api_cache *cache) {
  const Model__BackupPolicy *policy = api_settings(cache)->backup;
  return policy && policy->n_targets;
}

/* The policy, when it makes backups by schedule. spec may be NULL; one that backs itself up needs no target. */
static const Model__BackupPolicy *active_policy(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  static const Model__BackupPolicy defaults = MODEL__BACKUP_POLICY__INIT;
  const Model__BackupPolicy *policy = api_settings(cache)->backup ? api_settings(cache)->backup : &defaults;
  return (policy->n_targets || backup_is_by_command(spec)) && PB_GET(policy, enabled, true) ? policy : NULL;
}

static int64_t next_backup(const struct api_cache *cache, const char *project, const char *service, const char *slot, const char *schedule,
                           int64_t created_ms) {
  struct cron cron;
  unsigned failures;
  int64_t next;
  const Model__Backup *last = last_scheduled(cache, project, service, slot, &failures);
  if (last && !last->ended_ms)
    return INT64_MAX;
  int64_t retry = last && failures && failures <= RETRIES ? last->ended_ms + RETRY_MS : INT64_MAX;
  if (cron_parse(*schedule ? schedule : SPEC_BACKUP_SCHEDULE, &cron, NULL) < 0 ||
      !cron_next(&cron, (last ? last->requested_ms : created_ms) / 1000, NULL, NULL, &next))
    return retry;
  return next * 1000 < retry ? next * 1000 : retry;
}

static const char *schedule_of(const Model__BackupPolicy *policy, const Model__ServiceSpec *spec) {
  return spec && spec->backup && *PB_STR(spec->backup->schedule) ? spec->backup->schedule : PB_STR(policy->schedule);
}

/* INT64_MAX: it has had one, or is not ready. */
static int64_t first_command_due_ms(const struct api_cache *cache, const struct backup_subject *s) {
  const Model__Rollout *rollout = api_cache_rollout(cache, s->project, s->name);
  struct backup_summary summary;
  unsigned failures;
  backup_summary_of_part(cache, s->project, s->name, "", &summary);
  if (summary.complete || last_scheduled(cache, s->project, s->name, "", &failures) || !rollout || rollout->revision != s->service->revision ||
      rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE || !backup_command_instance(cache, s))
    return INT64_MAX;
  return rollout->updated_ms + SETTLE_MS;
}

int64_t backup_due_ms(const struct api_cache *cache, const struct backup_subject *s, const char *slot) {
  const Model__BackupPolicy *policy = active_policy(cache, s->spec);
  bool by_command = backup_is_by_command(s->spec);
  if (!policy || backup_is_of_preview(cache, s->project) || (by_command && (s->service->stopped || !s->service->replicas)))
    return INT64_MAX;

  /* A partial backup is followed by a complete one immediately. */
  struct backup_summary summary;
  backup_summary_of_part(cache, s->project, s->name, slot, &summary);
  if (summary.newest && summary.newest->gap == MODEL__BACKUP_GAP__GAP_PARTIAL && s->service && !s->service->stopped)
    return summary.newest->ended_ms;

  int64_t next = next_backup(cache, s->project, s->name, slot, schedule_of(policy, s->spec), s->created_ms);
  int64_t first = by_command ? first_command_due_ms(cache, s) : INT64_MAX;
  return first < next ? first : next;
}

int64_t backup_overdue_ms(const struct api_cache *cache, const char *project, const char *service, int64_t since_ms) {
  const Model__BackupPolicy *policy = active_policy(cache, api_service_spec(cache, api_cache_service(cache, project, service, NULL)));
  struct backup_subject subject = {0};
  struct backup_part part = {0};
  bool cluster = strcmp(project, BACKUP_CLUSTER_PROJECT) == 0;
  if (!policy || backup_is_of_preview(cache, project) ||
      (cluster ? backup_cluster_due_ms(cache) == INT64_MAX
               : !backup_subject_find(cache, project, service, &subject) || !backup_next_part(cache, &subject, &part)))
    return INT64_MAX;
  const char *schedule = schedule_of(policy, subject.spec);
  struct cron cron;
  int64_t next = since_ms / 1000;
  if (cron_parse(*schedule ? schedule : SPEC_BACKUP_SCHEDULE, &cron, NULL) < 0)
    return INT64_MAX;
  for (int i = 0; i < 3; i++) /* the third one is late by two whole intervals */
    if (!cron_next(&cron, next, NULL, NULL, &next))
      return INT64_MAX;
  return next * 1000;
}

/* Returns the time of the first deploy, new volume, secret or user change after since_ms, or INT64_MAX. Temporary projects and
 * one-off tasks do not count. */
static int64_t first_change_after(const struct api_cache *cache, int64_t since_ms) {
  const Model__Wanted *users = api_record_at(cache, API_USERS_CHANGED, KEY_USERS_CHANGED, NULL);
  int64_t first = users && users->changed_ms > since_ms ? users->changed_ms : INT64_MAX;

  struct api_records revisions = api_records(cache, API_REVISIONS);
  for (const Model__Revision *revision; (revision = api_next(&revisions));) {
    if (revision->created_ms <= since_ms || revision->created_ms >= first || backup_project_is_temporary(cache, revision->project))
      continue;
    const Model__Job *job = api_cache_job(cache, revision->project, revision->name, NULL);
    if (!job || !job->task)
      first = revision->created_ms;
  }

  struct api_records volumes = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));)
    if (volume->created_ms > since_ms && volume->created_ms < first && !backup_project_is_temporary(cache, volume->project))
      first = volume->created_ms;

  struct api_records secrets = api_records(cache, API_SECRETS);
  for (const Model__Secret *secret; (secret = api_next(&secrets));) {
    const char *project = PB_STR(secret->project);
    if (secret->updated_ms > since_ms && secret->updated_ms < first && *project != '.' && !backup_project_is_temporary(cache, project))
      first = secret->updated_ms;
  }
  return first;
}

/* Without this, a recovery would start yesterday's revisions on data that today's have migrated. */
static int64_t due_after_change_ms(const struct api_cache *cache, const Model__Backup *last) {
  if (!last->ended_ms)
    return INT64_MAX;

  /* A cluster restored from a backup that predates a data rollback would deploy the rejected commit again. */
  struct api_records checkpoints = api_records(cache, API_CHECKPOINTS);
  for (const Model__Checkpoint *undo; (undo = api_next(&checkpoints));)
    if (undo->restored && undo->created_ms > last->requested_ms)
      return undo->created_ms;

  /* The volumes may be switched after that backup, so the end of the rollback triggers another. */
  struct api_records operations = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&operations));)
    if (operation->data_rollback && operation->irreversible && operation->ended_ms > last->requested_ms)
      return operation->ended_ms;

  int64_t changed_ms = first_change_after(cache, last->requested_ms);
  if (changed_ms == INT64_MAX)
    return INT64_MAX;

  /* A backup that was made after the change may not work with the saved secrets and images. */
  struct api_records all = api_records(cache, API_BACKUPS);
  for (const Model__Backup *backup; (backup = api_next(&all));)
    if (!backup_is_cluster(backup) && !backup->found && backup->ended_ms > changed_ms && backup_is_restorable(backup))
      return backup->ended_ms;

  int64_t due = changed_ms + CHANGE_DELAY_MS;
  int64_t earliest = strcmp(PB_STR(last->by), BACKUP_BY_SCHEDULE) == 0 ? last->requested_ms + CHANGE_INTERVAL_MS : 0;
  return due > earliest ? due : earliest;
}

bool backup_cluster_is_automatic(const struct api_cache *cache) {
  return active_policy(cache, NULL) != NULL;
}

int64_t backup_cluster_due_ms(const struct api_cache *cache) {
  const Model__BackupPolicy *policy = active_policy(cache, NULL);
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BACKUPS, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, &count);
  if (!policy || !count) /* the first one is made with its key */
    return INT64_MAX;

  int64_t scheduled =
      next_backup(cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, "", PB_STR(policy->schedule), API_MSG(&list[0], Model__Backup)->requested_ms);
  const Model__Backup *last = API_MSG(&list[count - 1], Model__Backup);
  bool overtaken_by_deploy = last->missing_images && !last->gap && !last->error;
  int64_t after_change = overtaken_by_deploy ? last->ended_ms + FOLLOW_UP_DELAY_MS : due_after_change_ms(cache, last);
  return after_change < scheduled ? after_change : scheduled;
}

int64_t backup_proof_due_ms(const struct api_cache *cache, const char *project, const char *service, const char *slot, const Model__Backup **ret) {
  static const int64_t intervals[] = {[MODEL__BACKUP_VERIFY__VERIFY_DAILY] = DAY_MS,
                                      [MODEL__BACKUP_VERIFY__VERIFY_WEEKLY] = 7 * DAY_MS,
                                      [MODEL__BACKUP_VERIFY__VERIFY_MONTHLY] = 30 * DAY_MS};
  const Model__Service *of = api_cache_service(cache, project, service, NULL);
  const Model__ServiceSpec *spec = api_service_spec(cache, of);
  bool can_prove = !backup_is_by_command(spec) || (spec->backup->n_verify_command && !of->stopped && of->replicas);
  const Model__BackupPolicy *policy = can_prove ? active_policy(cache, spec) : NULL;
  unsigned how_often = policy ? PB_GET(policy, verify, MODEL__BACKUP_VERIFY__VERIFY_WEEKLY) : MODEL__BACKUP_VERIFY__VERIFY_NEVER;
  struct backup_summary s;
  backup_summary_of_part(cache, project, service, slot, &s);
  *ret = s.testable;
  if (!policy || !s.testable || how_often == MODEL__BACKUP_VERIFY__VERIFY_NEVER || how_often >= sizeof intervals / sizeof *intervals ||
      backup_use_is_open(s.testable->verify))
    return INT64_MAX;
  if (s.unproven)
    return (is_proven_later(s.unproven, s.proven) ? s.unproven : s.proven)->verify->ended_ms + DAY_MS;
  if (s.proven && s.proven->verify->sandbox && s.proven->verify->depth != MODEL__VERIFY_DEPTH__DEPTH_APPLICATION)
    return s.proven->verify->ended_ms + DAY_MS; /* its sandbox failed, perhaps only this once */
  return s.proven ? s.proven->verify->ended_ms + intervals[how_often] : 0;
}
