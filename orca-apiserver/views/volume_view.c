#include "orca-apiserver/views/volume_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/recovery_health.h"
#include "orca-apiserver/views/standby_view.h"

#define STATE(name) MODEL__VOLUME_STATE__VOLUME_##name
#define DOUBT(name) MODEL__COPY_DOUBT__DOUBT_##name
#define NAMED_IN_REFUSAL 3
#define SEED_NOTE_MAX 800

/* ---- backups ---- */

/* A database's files may be left out of its backups, and be rebuilt from a dump. */
static bool brings_back(const struct api_cache *cache, const Model__Backup *b, const char *volume) {
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, b->project, b->service, NULL));
  const struct restore_rules rules = restore_rules_of(spec, b);
  return names_contain(b->volumes, b->n_volumes, volume) || restore_rules_rebuild(&rules, volume);
}

bool volume_is_in_backup(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__Backup *b) {
  return backup_is_whole(b) && !backup_predates_volume(cache, b, record) && brings_back(cache, b, record->name) &&
         strcmp(backup_restore_slot(cache, b), PB_STR(record->slot)) == 0;
}

const Model__Backup *volume_last_backup(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Backup *newest = NULL;
  struct api_records all = api_records_of_project(cache, API_BACKUPS, record->project);
  for (const Model__Backup *b; (b = api_next(&all));)
    if (volume_is_in_backup(cache, record, b) && backup_is_newer(b, newest))
      newest = b;
  return newest;
}

/* Also among those that a service which has the volume has made by its own command: they name no volumes, and orca can't restore them. */
static const Model__Backup *last_backup_of_any_kind(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Backup *newest = volume_last_backup(cache, record);
  struct api_records all = api_records_of_project(cache, API_BACKUPS, record->project);
  for (const Model__Backup *b; (b = api_next(&all));) {
    const Model__ServiceSpec *spec = b->by_command ? api_service_spec(cache, api_cache_service(cache, b->project, b->service, NULL)) : NULL;
    if (spec && spec_uses_volume(spec, record->name) && backup_is_whole(b) && backup_is_newer(b, newest))
      newest = b;
  }
  return newest;
}

/* "2026-01-02 03:04 UTC" */
static void minute_text(int64_t ms, char out[32]) {
  api_time_text(ms, out);
  out[10] = ' ';
  snprintf(out + 16, 32 - 16, " UTC");
}

static void last_backup_json(const struct api_cache *cache, const Model__VolumeRecord *record, struct api_json *json) {
  char id[BACKUP_ID_MAX];
  const Model__Backup *backup = last_backup_of_any_kind(cache, record);
  if (!backup) {
    api_json_null(json, "last_backup");
    return;
  }
  backup_id(backup, id);
  api_json_object(json, "last_backup");
  api_json_str(json, "id", id);
  api_json_time(json, "time", backup->ended_ms);
  api_json_bool(json, "by_command", backup->by_command);
  api_json_bool(json, "only_on_node", !backup->by_command && !backup_outlives_node(backup, volume_home(record)));
  api_json_object_end(json);
}

/* ---- lists and details ---- */

static void users_json(const struct api_cache *cache, const Model__VolumeRecord *record, const char *key, bool services, struct api_json *json) {
  struct spec_walk walk = specs_of_project(cache, record->project);
  api_json_array(json, key);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if ((walk.service != NULL) == services && spec_uses_volume(spec, record->name))
      api_json_str(json, NULL, walk.name);
  api_json_array_end(json);
}

/* What is open about its seed, with the remedy; "": nothing. */
static void seed_note(const struct api_cache *cache, const Model__VolumeRecord *record, char out[SEED_NOTE_MAX]) {
  char id[VOLUME_ID_MAX];
  const char *conflict = volume_seed_conflict_of(cache, record);
  *out = 0;
  volume_record_id(id, record);
  if (volume_awaits_seed(cache, record))
    volume_why_awaits_seed(record, out);
  else if (conflict)
    text_format_elided(out, SEED_NOTE_MAX, "volume %.130s is not in sync with its directory: %s. Nothing was overwritten. %s", id, conflict,
                       spec_seed_remedy(conflict));
}

/* Returns the files that the seed no longer has, or "". */
static const char *kept_files(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Volume *volume = volume_with_seed(cache, record->project, record->name);
  const Model__VolumeCopy *current = volume_current(record);
  const Model__FoundCopy *found = volume && current ? node_found_copy(cache, PB_STR(current->node), current->name) : NULL;
  return found ? PB_STR(found->seed_kept) : "";
}

static void seed_json(const struct api_cache *cache, const Model__VolumeRecord *record, struct api_json *json) {
  const Model__Volume *volume = volume_with_seed(cache, record->project, record->name);
  AUTO_FREE char *version = volume ? spec_seed_version(volume) : NULL;

  api_json_str(json, "seed_version", PB_STR(version));
  api_json_bool(json, "seed_settled", version && seed_version_is_settled(cache, record, version));
  api_json_bool(json, "seed_stored", volume && volume->n_seed_files && !spec_seed_is_absent(volume));
  api_json_str(json, "seed_kept", kept_files(cache, record));
}

static void common_json(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node, int64_t now_ms, struct api_json *json) {
  api_json_str(json, "project", record->project);
  api_json_str(json, "name", record->name);
  api_json_str(json, "slot", PB_STR(record->slot));
  if (record->member)
    api_json_u64(json, "member", record->member);
  api_json_str(json, "node", node);
  api_json_str(json, "state", volume_state_name(record->state));
  char note[SEED_NOTE_MAX];
  seed_note(cache, record, note);
  api_json_bool(json, "preview", api_record(cache, API_PREVIEWS, record->project, NULL) != NULL);
  api_json_bool(json, "awaits_seed", volume_awaits_seed(cache, record));
  api_json_str(json, "seed_note", note);
  seed_json(cache, record, json);
  api_json_time(json, "created", record->created_ms);
  users_json(cache, record, "services", true, json);
  users_json(cache, record, "jobs", false, json);
  last_backup_json(cache, record, json);
  standby_json(cache, record, now_ms, json);
}

static void size_json(const struct api_smap *sizes, const char *node, const Model__VolumeCopy *copy, struct api_json *json) {
  char key[KEY_MAX];
  snprintf(key, sizeof key, "%s/%s", node, copy ? PB_STR(copy->name) : "");
  const uint64_t *bytes = api_smap_get(sizes, key);
  if (bytes)
    api_json_u64(json, "size", *bytes);
  else
    api_json_null(json, "size");
}

static void row_json(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy, const char *node,
                     int64_t now_ms, const struct api_smap *sizes, struct api_json *json) {
  api_json_object(json, NULL);
  common_json(cache, record, node, now_ms, json);
  api_json_u64(json, "copy", copy ? copy->number : 0);
  api_json_bool(json, "in_use", copy && copy->role == MODEL__COPY_ROLE__COPY_CURRENT && record->state != STATE(LOST));
  api_json_bool(json, "old", copy && copy->role == MODEL__COPY_ROLE__COPY_OLD);
  size_json(sizes, node, copy, json);
  api_json_object_end(json);
}

static void current_rows_json(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, const struct api_smap *sizes,
                              struct api_json *json) {
  const Model__VolumeCopy *current = volume_current(record);
  struct api_records nodes = api_records(cache, API_NODE_STATUS);
  size_t rows = 0;
  for (const Model__NodeStatus *status; current && !*volume_home(record) && (status = api_next(&nodes));) {
    const Model__FoundCopy *found = node_found_copy(cache, status->name, current->name);
    if (found && (!found->made_by || found->in_use)) {
      row_json(cache, record, current, status->name, now_ms, sizes, json);
      rows++;
    }
  }
  if (!rows)
    row_json(cache, record, current, volume_home(record), now_ms, sizes, json);
}

void volume_rows_json(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, const struct api_smap *sizes,
                      struct api_json *json) {
  if (!volume_exists(record) || (record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH && record->state != STATE(LOST)) ||
      (record->renamed_to && !*volume_first_user(cache, record)))
    return;
  current_rows_json(cache, record, now_ms, sizes, json);
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_OLD)
      row_json(cache, record, record->copies[i], PB_STR(record->copies[i]->node), now_ms, sizes, json);
}

static void operation_json(const char *key, const Model__VolumeOperation *op, struct api_json *json) {
  static const char *const works[] = {"backup", "move", "restore", "switch", "snapshot", "rollback"};
  static const char *const phases[] = {"filling", "stopping", "finishing", "loading", "unloading", "writing back"};
  if (!op) {
    api_json_null(json, key);
    return;
  }
  api_json_object(json, key);
  api_json_str(json, "id", PB_STR(op->id));
  api_json_str(json, "kind", (size_t)op->work < sizeof works / sizeof *works ? works[op->work] : "unknown");
  api_json_str(json, "phase", op->ended_ms ? "ended" : (size_t)op->phase < sizeof phases / sizeof *phases ? phases[op->phase] : "unknown");
  api_json_str(json, "node", PB_STR(op->node));
  api_json_str(json, "by", PB_STR(op->by));
  api_json_str(json, "backup", PB_STR(op->backup));
  api_json_time(json, "requested", op->requested_ms);
  api_json_time(json, "ended", op->ended_ms);
  api_json_str(json, "error", PB_STR(op->error));
  api_json_object_end(json);
}

static const char *role_name(Model__CopyRole role) {
  static const char *const roles[] = {"current", "new", "old", "discarded"};
  if (role == MODEL__COPY_ROLE__COPY_SNAPSHOT)
    return "snapshot";
  if (role == MODEL__COPY_ROLE__COPY_STANDBY || role == MODEL__COPY_ROLE__COPY_SPARE)
    return role == MODEL__COPY_ROLE__COPY_STANDBY ? "standby" : "spare";
  return (size_t)role < sizeof roles / sizeof *roles ? roles[role] : "unknown";
}

static void copy_json(const char *cluster_id, const Model__VolumeCopy *copy, const struct api_smap *sizes, struct api_json *json) {
  char name[VOLUME_COPY_MAX + 16];
  if (image_volume_is_anonymous(PB_STR(copy->name)))
    snprintf(name, sizeof name, "%s", copy->name);
  else
    snprintf(name, sizeof name, "orca-%.8s-%s", cluster_id, PB_STR(copy->name));
  api_json_object(json, NULL);
  api_json_u64(json, "number", copy->number);
  api_json_str(json, "node", PB_STR(copy->node));
  api_json_str(json, "role", role_name(copy->role));
  api_json_str(json, "docker_name", name);
  api_json_str(json, "origin", PB_STR(copy->origin));
  api_json_time(json, "since", copy->since_ms);
  api_json_time(json, "expires", copy->expires_ms);
  size_json(sizes, PB_STR(copy->node), copy, json);
  api_json_object_end(json);
}

void volume_detail_json(const struct api_cache *cache, const char *cluster_id, const Model__VolumeRecord *record, int64_t now_ms,
                        const struct api_smap *sizes, struct api_json *json) {
  static const char *const storages[] = {"docker", "driver", "shared", "host path"};
  common_json(cache, record, volume_home(record), now_ms, json);
  api_json_str(json, "id", PB_STR(record->id));
  api_json_str(json, "reason", PB_STR(record->reason));
  api_json_str(json, "storage", (size_t)record->storage < sizeof storages / sizeof *storages ? storages[record->storage] : "unknown");
  api_json_array(json, "copies");
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || record->copies[i]->content_only)
      copy_json(cluster_id, record->copies[i], sizes, json);
  api_json_array_end(json);
  operation_json("operation", record->operation, json);
  operation_json("last_operation", record->last_operation, json);
}

/* ---- what is wrong ---- */

static const Model__Backup *last_partial_backup(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Backup *newest = NULL;
  struct api_records all = api_records_of_project(cache, API_BACKUPS, record->project);

  for (const Model__Backup *b; (b = api_next(&all));) {
    if (!backup_is_whole(b) || !backup_is_newer(b, newest) || strcmp(backup_restore_slot(cache, b), PB_STR(record->slot)) != 0)
      continue;
    const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, b->project, b->service, NULL));
    const struct restore_rules rules = restore_rules_of(spec, b);
    if (rules.load == RESTORE_PARTIAL_DUMP && rules.data && strcmp(rules.data->source, record->name) == 0)
      newest = b;
  }
  return newest;
}

/* Backups know a volume by the name that it had then. */
static void suggest_former_name(const struct api_cache *cache, const Model__VolumeRecord *record, struct buf *text) {
  struct backup_summary summary;
  backup_summary(cache, record->project, volume_first_user(cache, record), &summary);

  for (size_t i = 0; summary.complete && i < summary.complete->n_volumes; i++) {
    const char *name = summary.complete->volumes[i];
    if (volume_definition(cache, record->project, name))
      continue;

    char id[BACKUP_ID_MAX];
    backup_id(summary.complete, id);
    buf_printf(text, " If it was renamed from %s, run `orcactl backup restore %s --volume %s --to %s`.", name, id, name, record->name);
    return;
  }
}

struct recovery_option {
  int64_t data_ms; /* the option recovers data written until then */
  char *text;
};

static int newest_data_first(const void *a, const void *b) {
  const struct recovery_option *left = a, *right = b;
  if (left->data_ms != right->data_ms)
    return left->data_ms > right->data_ms ? -1 : 1;
  return strcmp(left->text, right->text);
}

static struct recovery_option standby_option(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms) {
  char age[32], command[FAILOVER_COMMAND_MAX];
  const Model__VolumeCopy *standby = volume_standby(record);
  const char *condition = node_can_work(cache, PB_STR(standby->node)) ? "" : " (once that node is ready)";
  standby_failover_command(cache, record, command);
  standby_age_text(now_ms - standby->moment_ms, age);

  char *text = xasprintf(" `%s` activates the standby copy on %s%s, which is %s old.", command, standby->node, condition, age);
  return (struct recovery_option){standby->moment_ms, text};
}

static const char *doubt_text(const Model__VolumeCopy *copy) {
  switch (copy->doubt) {
  case DOUBT(UNDATED):
    return " and may be much older";
  case DOUBT(INCOMPLETE):
    return " and may be incomplete";
  case DOUBT(REACTIVATED):
    return ", unless it was activated again later";
  default:
    return "";
  }
}

static struct recovery_option old_copy_option(const Model__VolumeCopy *copy, const char *id) {
  char time[32];
  minute_text(copy->since_ms, time);

  char *text = xasprintf(" `orcactl volume revert %s %u` activates the copy on %s, which lacks all data written after %s%s.", id, copy->number,
                         copy->node, time, doubt_text(copy));
  return (struct recovery_option){volume_old_copy_rank(copy), text};
}

static struct recovery_option backup_option(const Model__VolumeRecord *record, const Model__Backup *backup, const char *kind) {
  char id[BACKUP_ID_MAX], time[32];
  backup_id(backup, id);
  minute_text(backup->ended_ms, time);

  bool has_others = backup->n_volumes > (size_t)names_contain(backup->volumes, backup->n_volumes, record->name);
  const char *others = has_others && volume_awaits_choice(record) ? ", and also replaces the other volumes in it, so run it before any revert" : "";
  char *text = xasprintf(" `orcactl backup restore %s` restores the %s from %s%s.", id, kind, time, others);
  return (struct recovery_option){backup->requested_ms ? backup->requested_ms : backup->ended_ms, text};
}

/* Lists the option with the least data loss first, because users tend to run the first command. */
static void print_recovery_options(const struct api_cache *cache, const Model__VolumeRecord *record, const char *id, int64_t now_ms,
                                   struct buf *text) {
  AUTO_FREE struct recovery_option *options = xcalloc(record->n_copies + 2, sizeof *options);
  const Model__Backup *backup = volume_last_backup(cache, record), *partial = backup ? NULL : last_partial_backup(cache, record);
  size_t count = 0;

  if (volume_standby(record))
    options[count++] = standby_option(cache, record, now_ms);
  for (size_t i = 0; i < record->n_copies; i++)
    if (copy_is_recovery_option(cache, record->copies[i]))
      options[count++] = old_copy_option(record->copies[i], id);
  if (backup)
    options[count++] = backup_option(record, backup, "backup");

  qsort(options, count, sizeof *options, newest_data_first);
  if (partial)
    options[count++] = backup_option(record, partial, "partial backup");

  for (size_t i = 0; i < count; i++) {
    buf_printf(text, "%s", options[i].text);
    free(options[i].text);
  }
}

static void way_back(const struct api_cache *cache, const Model__VolumeRecord *record, const char *id, int64_t now_ms, struct buf *text) {
  bool has_backup = volume_last_backup(cache, record) || last_partial_backup(cache, record);
  print_recovery_options(cache, record, id, now_ms, text);

  if (backup_is_of_preview(cache, record->project)) {
    buf_printf(text, " Previews have no backups: to start over, run `orcactl preview rm %s` and create the preview again.", record->project);
  } else if (!has_backup &&
             backup_is_by_command(api_service_spec(cache, api_cache_service(cache, record->project, volume_first_user(cache, record), NULL)))) {
    buf_printf(text, " Its service uses its own backup command: restore it with the service's tools.");
  } else if (!has_backup) {
    buf_printf(text, " The volume has no backup.");
    suggest_former_name(cache, record, text);
  }
  buf_printf(text, " `orcactl volume reset %s` replaces it with an empty volume.", id);
}

static void report_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const char *id, struct health_summary *h,
                             struct api_json *problems) {
  const Model__VolumeCopy *copy = volume_late_copy(cache, record);
  if (!copy)
    return;

  AUTO_FREE char *text =
      xasprintf("volume %s may be outdated: copy %u on %s may have data that the recovery could not see. `orcactl volume revert %s "
                "%u` activates it, and keeps the present data, including all writes since the recovery, as an old copy. "
                "`orcactl volume rm %s --copy %u` deletes copy %u.",
                id, copy->number, copy->node, id, copy->number, id, copy->number, copy->number);
  health_summary_add(h, HEALTH_WRONG + 10, "volume %s may be outdated", id);
  api_json_str(problems, NULL, text);
}

void volume_health(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct health_summary *h,
                   struct api_json *problems) {
  char id[VOLUME_ID_MAX], why[VOLUME_TEXT];
  bool lost = record->state == STATE(LOST) || volume_awaits_choice(record);
  bool away = !lost && record->state == STATE(READY) && !volume_is_reachable(cache, record);
  if (volume_replacement(record)) {
    volume_why_not_ready(record, why);
    health_summary_add(h, 25, "%s", why);
  }
  char note[SEED_NOTE_MAX];
  seed_note(cache, record, note);
  volume_record_id(id, record);
  if (*note) {
    health_summary_add(h, 30, "volume %s %s its directory", id,
                       record->state == STATE(FILLING) ? "is waiting for files from" : "is not in sync with");
    api_json_str(problems, NULL, note);
  }

  const char *kept = kept_files(cache, record);
  if (*kept) {
    AUTO_FREE char *text =
        xasprintf("volume %s keeps files that were removed from its directory: %s. To delete them, run `orcactl deploy --delete-files`", id, kept);
    api_json_str(problems, NULL, text);
  }

  report_late_copy(cache, record, id, h, problems);
  standby_health(cache, record, now_ms, h, problems);
  if (!lost && !away)
    return;
  if (!*volume_first_user(cache, record) || volume_has_outlived_node(cache, record)) {
    if (lost && !record->renamed_to)
      health_summary_add(h, 12, "unused volume %s is lost: remove it with `orcactl volume rm %s`", id, id);
    return;
  }
  if (lost && volume_is_placeholder(record))
    snprintf(why, sizeof why, "volume %s is empty until you choose its data", id);
  else if (lost)
    text_format_elided(why, sizeof why, "volume %s is lost: %s", id, PB_STR(record->reason));
  else
    snprintf(why, sizeof why, "volume %s is on %.63s, which is not responding", id, volume_home(record));
  health_summary_add(h, lost ? 95 : 89, "%s", why);
  if (recovery_restores_volume(cache, record))
    return; /* the recovery reports its own progress */
  if (database_needs_archive(cache, archived_database_of_volume(cache, record)))
    return;                                    /* member_health() names the archive */
  if (away && record->slot && !record->member) /* it can't be anywhere else */
    return;
  if (record->member && !volume_last_backup(cache, record) && record->n_copies <= 1 &&
      members_wanted(cache, api_cache_service(cache, record->project, volume_first_user(cache, record), NULL)) > 1)
    return; /* member_health() has the only way back */
  struct buf text = BUF_INIT(8192);
  buf_printf(&text, "%s.%s", why, away ? " Use the following commands only if that node is permanently lost." : "");
  way_back(cache, record, id, now_ms, &text);
  api_json_str(problems, NULL, buf_str(&text));
  buf_free(&text);
}

/* ---- the removal of a node ---- */

static const Model__VolumeRecord *next_on_node(struct api_records *all, const char *node) {
  for (const Model__VolumeRecord *record; (record = api_next(all));)
    if (volume_exists(record) && record->state != STATE(LOST) && record->state != STATE(FILLING) && strcmp(volume_home(record), node) == 0)
      return record;
  return NULL;
}

static bool is_being_recovered(const struct api_cache *cache, const Model__VolumeRecord *record) {
  return node_is_gone(cache, volume_home(record)) && recovery_restores_volume(cache, record);
}

static bool is_abandoned_by_preview(const struct api_cache *cache, const Model__VolumeRecord *record) {
  const Model__Preview *preview = api_record(cache, API_PREVIEWS, record->project, NULL);
  return preview && preview->state == MODEL__PREVIEW_STATE__PREVIEW_REMOVING && node_is_gone(cache, volume_home(record));
}

/* What a per-node service keeps for its node ends with that node. A host path counts while a service has it. */
static bool is_missed(const struct api_cache *cache, const Model__VolumeRecord *record) {
  if (is_being_recovered(cache, record) || is_abandoned_by_preview(cache, record))
    return false;
  if (record->slot && !record->member && !record->n_services)
    return false;
  return record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || *volume_first_user(cache, record);
}

int volumes_check_node_removal(const struct api_cache *cache, const char *node, struct err *err) {
  char id[VOLUME_ID_MAX], time[32];
  struct buf list = BUF_INIT(4096);
  struct api_records all = api_records(cache, API_VOLUMES);
  size_t count = 0;
  for (const Model__VolumeRecord *record; (record = next_on_node(&all, node));) {
    if (!is_missed(cache, record) || ++count > NAMED_IN_REFUSAL)
      continue;
    const Model__Backup *backup = last_backup_of_any_kind(cache, record);
    volume_record_id(id, record);
    if (backup)
      minute_text(backup->ended_ms, time);
    buf_printf(&list, "%s%.60s (%s%s%s)", count > 1 ? ", " : "", id, volume_standby(record) ? "except for a standby copy; " : "",
               backup ? "last backup " : "no backup", backup ? time : "");
  }
  if (count > NAMED_IN_REFUSAL)
    buf_printf(&list, " and %zu more (`orcactl volume list`)", count - NAMED_IN_REFUSAL);
  if (count)
    err_set(err, ERR_CONFLICT, "%s has the only copy of %s: %s, or discard %s with --force", node, buf_str(&list),
            node_is_gone(cache, node) ? "run `orcactl status` to see how to restore on another node" : "run `orcactl volume move VOLUME NODE` first",
            count > 1 ? "them" : "it");
  buf_free(&list);
  return count ? -1 : 0;
}

void volumes_of_node_json(const struct api_cache *cache, const char *node, struct api_json *json) {
  char id[VOLUME_ID_MAX];
  struct api_records all = api_records(cache, API_VOLUMES);
  api_json_array(json, "volumes");
  for (const Model__VolumeRecord *record; (record = next_on_node(&all, node));) {
    volume_record_id(id, record);
    api_json_object(json, NULL);
    api_json_str(json, "volume", id);
    if (is_being_recovered(cache, record))
      api_json_bool(json, "recovering", true);
    last_backup_json(cache, record, json);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}
