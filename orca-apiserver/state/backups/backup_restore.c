#include "orca-apiserver/state/backups/backup_restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/mutant.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/state/backups/pending_restores.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_restore.h"
#include "common/spec/engines/backup_rules.h"

#define ATTEMPTS_MAX 4u
#define LOADER_LIMIT_MS (INT64_C(15) * 60 * 1000) /* its image may have to be pulled, and a database created */
#define LOADER_RESTARTS_MAX 3u

void backup_operation_id(const Model__Backup *backup, int64_t requested_ms, uint32_t attempt, char out[BACKUP_OPERATION_MAX]) {
  char id[BACKUP_ID_MAX];
  backup_id(backup, id);
  snprintf(out, BACKUP_OPERATION_MAX, "%" PRIx64 "-%08x-%u", (uint64_t)requested_ms, crypto_crc32c(0, id, strlen(id)), attempt);
}

/* ---- volumes of living nodes, which the restore of a cluster leaves alone ---- */

/* A copy that has come since the request is one that another restore of the same recovery has made empty. */
static bool is_living(const struct api_cache *cache, const Model__Backup *b, const char *name) {
  const Model__VolumeRecord *volume = volume_get(cache, b->project, name, backup_restore_slot(cache, b), NULL);
  return !MUTANT(RESTORE_OVER_LIVING) && b->restore->n_lost_volumes && volume_is_reachable(cache, volume) &&
         volume_current(volume)->since_ms <= b->restore->requested_ms && !volume_is_placeholder(volume);
}

static int check_still_lost(const struct api_cache *cache, const Model__Backup *b, struct err *err) {
  for (size_t i = 0; i < b->restore->n_lost_volumes; i++)
    if (is_living(cache, b, b->restore->lost_volumes[i]))
      return err_set(err, ERR_UNPROCESSABLE, "the node with volume %s/%s is reachable again, so the volume is kept", b->project,
                     b->restore->lost_volumes[i]);
  return 0;
}

/* ---- the beginning ---- */

static bool is_chosen(const Model__BackupUse *use, const char *name) {
  if (use->n_lost_volumes)
    return names_contain(use->lost_volumes, use->n_lost_volumes, name);
  return !*PB_STR(use->volume) || strcmp(use->volume, name) == 0;
}

/* Returns the operation that gave the volume its copy during the newest recovery, or NULL. */
static const Model__VolumeOperation *replacement_in_recovery(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  const Model__Operation *recovery = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  const Model__VolumeOperation *last = volume_is_reachable(cache, volume) ? volume->last_operation : NULL;
  return recovery && last && !*PB_STR(last->error) && last->ended_ms >= recovery->created_ms ? last : NULL;
}

/* Returns whether the user has yet to choose the data of one of the service's volumes, or has chosen a copy. */
static bool has_choice(const struct api_cache *cache, const Model__Backup *b, const Model__ServiceSpec *spec) {
  for (size_t i = 0; spec && i < spec->n_volumes; i++) {
    const Model__VolumeRecord *volume = volume_get(cache, b->project, PB_STR(spec->volumes[i]->source), backup_restore_slot(cache, b), NULL);
    const Model__VolumeOperation *last = replacement_in_recovery(cache, volume);
    if (volume_awaits_choice(volume) || (last && last->work == MODEL__VOLUME_WORK__VOLUME_WORK_SWITCH && !volume->reset_ms))
      return true;
  }
  return false;
}

/* Marks the volumes that the skipped dump would fill, so that no service starts on them. An earlier restore may have emptied them. */
static void skip_load(const struct api_cache *cache, const Model__Backup *b, const struct restore_rules *rules, struct volume_restore *request) {
  for (size_t i = 0; rules->spec && i < rules->spec->n_volumes && request->unloaded_count < VOLUME_GROUP_MAX; i++) {
    const char *name = PB_STR(rules->spec->volumes[i]->source);
    const Model__VolumeRecord *volume = volume_get(cache, b->project, name, backup_restore_slot(cache, b), NULL);
    const Model__VolumeOperation *last = replacement_in_recovery(cache, volume);

    bool was_emptied = last && last->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE && last->fill == MODEL__VOLUME_FILL__FILL_EMPTY && !last->loader;
    if (volume_exists(volume) && restore_rules_rebuild(rules, name) && (was_emptied || !volume_is_reachable(cache, volume)))
      request->unloaded[request->unloaded_count++] = name;
  }
}

/* A load may need any volume of the backup, and may change any volume of the service. */
static int choose_loader(const struct api_cache *cache, const Model__Backup *b, bool is_whole, struct volume_restore *request, struct err *err) {
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, b->project, b->service, NULL));
  const struct restore_rules rules = restore_rules_of(spec, b);
  if (rules.load == RESTORE_FILES)
    return 0;
  if (b->restore->n_lost_volumes && has_choice(cache, b, spec)) {
    skip_load(cache, b, &rules, request);
    return 0;
  }
  if (!is_whole)
    return 0;

  bool mounts_backup = false;
  for (size_t i = 0; spec && i < spec->n_volumes; i++) {
    if (is_living(cache, b, PB_STR(spec->volumes[i]->source))) {
      skip_load(cache, b, &rules, request);
      return 0;
    }
    mounts_backup |= names_contain(b->volumes, b->n_volumes, PB_STR(spec->volumes[i]->source));
  }

  /* Disaster recovery also restores dump volumes that no service uses any more. */
  bool wants_only_files = b->restore->n_lost_volumes || *PB_STR(b->restore->volume) || rules.load == RESTORE_HOOK;
  if (!mounts_backup && wants_only_files)
    return 0;
  if (restore_rules_check(&rules, err) < 0)
    return -1;

  request->loader = b->service;
  if (rules.load == RESTORE_DUMP)
    request->emptied = rules.data->source;
  return 0;
}

int backup_restore_begin(struct volume_edit *edit, Model__Backup *b, struct err *err) {
  Model__BackupUse *use = b->restore;
  const char *names[BACKUP_VOLUMES_MAX], *to = PB_STR(use->to);
  char id[BACKUP_ID_MAX], operation[BACKUP_OPERATION_MAX];
  size_t count = 0;
  backup_id(b, id);

  bool is_whole = !*to;
  for (size_t i = 0; i < b->n_volumes; i++)
    is_whole &= is_chosen(use, b->volumes[i]);

  struct volume_restore request = {.id = operation, .backup = id, .project = b->project, .names = names, .loader = "", .stop = use->stop};
  if (choose_loader(edit->cache, b, is_whole, &request, err) < 0)
    return -1;

  const struct restore_rules rules = restore_rules_of(api_service_spec(edit->cache, api_cache_service(edit->cache, b->project, b->service, NULL)), b);
  for (size_t i = 0; i < b->n_volumes && count < BACKUP_VOLUMES_MAX; i++)
    if (*request.loader && restore_rules_skip(&rules, b->volumes[i]))
      request.skipped = b->volumes[i];
    else if (is_chosen(use, b->volumes[i]))
      names[count++] = *to ? to : b->volumes[i];
  if (!count)
    return err_set(err, ERR_NOT_FOUND, "backup %s has no volume %s", id, PB_STR(use->volume));

  char portable[BACKUP_VOLUMES_MAX][VOLUME_NAME_MAX];
  for (size_t i = 0; project_is_sandbox(b->project) && i < count; i++) {
    volume_portable_name(names[i], portable[i]);
    names[i] = portable[i];
  }

  if (*to && count > 1)
    return err_set(err, ERR_INVALID, "backup %s has %zu volumes: specify which one to restore to %s", id, count, to);
  backup_operation_id(b, use->requested_ms, use->attempts + 1, operation);
  /* A volume of another name goes to the node that is sure to see the backup's folder. */
  bool beside = *to && !*PB_STR(use->node) && !volume_exists(volume_get(edit->cache, b->project, to, "", NULL)) &&
                !volume_definition(edit->cache, b->project, to);
  request.slot = *to ? "" : backup_restore_slot(edit->cache, b);
  request.count = count;
  request.backup_ms = b->requested_ms;
  request.by_recovery = use->n_lost_volumes > 0;
  request.awaits_restore = volume_awaits_restore;
  request.node = beside && backup_node_may_read(edit->cache, b, PB_STR(b->node)) ? b->node : PB_STR(use->node);

  if (check_still_lost(edit->cache, b, err) < 0 || volume_begin_restore(edit, &request, err) < 0)
    return -1;
  api_set_text(&use->operation, operation);
  PB_SET(use, attempts, use->attempts + 1);
  use->has_loading = use->loading = use->has_again = use->again = false;
  return 0;
}

/* ---- phases ---- */

void backup_restore_end_phase(struct volume_edit *edit, Model__Backup *b, const struct volume_group *group, const char *error) {
  struct err err;
  if (!*error && check_still_lost(edit->cache, b, &err) < 0)
    error = err.msg;
  api_set_text(&b->restore->error, *error ? error : NULL);
  if (*error)
    volume_operation_fail(edit, group, error);
  else
    volume_operation_advance(edit, group);
}

void backup_restore_repeat(struct volume_edit *edit, Model__Backup *b, const struct volume_group *group) {
  PB_SET(b->restore, again, b->restore->attempts < ATTEMPTS_MAX);
  volume_operation_fail(edit, group, "loading the dump was interrupted");
}

static void note_kept(const struct api_cache *cache, Model__Backup *b) {
  Model__BackupUse *use = b->restore;
  struct api_records all = volumes_of_project(cache, b->project);
  for (const Model__VolumeRecord *volume; (volume = api_next(&all));)
    for (size_t i = 0; i < volume->n_copies; i++) {
      char id[VOLUME_ID_MAX];
      volume_record_id(id, volume);
      bool was_lost = volume->last_operation && volume->last_operation->state_before == MODEL__VOLUME_STATE__VOLUME_LOST;
      bool had_no_data = was_lost || copy_is_placeholder(volume->copies[i]);
      if (had_no_data || strcmp(PB_STR(volume->copies[i]->replaced_by), use->operation) != 0 || names_contain(use->kept, use->n_kept, id))
        continue;
      use->kept = xreallocarray(use->kept, use->n_kept + 1, sizeof *use->kept);
      use->kept[use->n_kept++] = xstrdup(id);
    }
}

static void note_missing_data(const struct api_cache *cache, Model__Backup *b) {
  if (b->gap && b->gap != MODEL__BACKUP_GAP__GAP_EXCLUDED) {
    AUTO_FREE char *note = xasprintf("the backup is incomplete: %s", backup_gap_reason(b));
    backup_use_add_note(b->restore, note);
  }

  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, b->project, b->service, NULL));
  const struct restore_rules rules = restore_rules_of(spec, b);
  if (engine_of_service(spec) && !*PB_STR(b->restore->to) && restore_rules_ignore_dump(&rules))
    backup_use_add_note(b->restore, "any dump written by pre_hook was not loaded: load it manually, or add a restore_hook");
}

bool backup_restore_conclude(const struct api_cache *cache, Model__Backup *b, int64_t now_ms) {
  Model__BackupUse *use = b->restore;
  const Model__VolumeOperation *result = volume_operation_result(cache, b->project, use->operation);
  if (use->again) {
    api_set_text(&use->operation, NULL);
    return false;
  }
  if (result && *PB_STR(result->error))
    api_set_text(&use->error, result->error);
  else if (!result && !use->error)
    api_set_text(&use->error, "the result is no longer available: see `orcactl events`");
  if (result)
    api_set_text(&use->done_on, result->node);
  if (!use->error) {
    note_kept(cache, b);
    note_missing_data(cache, b);
  }
  PB_SET(use, ended_ms, now_ms);
  return true;
}

int backup_restore_check_loader(const struct api_cache *cache, const Model__Backup *b, const struct volume_group *group, int64_t now_ms,
                                struct err *err) {
  const Model__VolumeOperation *op = group->operation;
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, b->project, PB_STR(op->loader), NULL));
  const Model__Instance *instance = backup_instance_on(cache, b->project, PB_STR(op->loader), PB_STR(op->node), true);
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
  const char *why = !status ? "it was not started" : *PB_STR(status->ended_by) ? status->ended_by : PB_STR(status->reason);
  const struct restore_rules rules = restore_rules_of(spec, b);
  if (!spec || rules.load == RESTORE_FILES)
    return err_set(err, ERR_CONFLICT, "the service was removed or changed during the restore, and cannot load the dump");
  if (restore_rules_check(&rules, err) < 0)
    return -1;
  if (status && status->ready)
    return 0;

  /* The readiness probe may depend on data that is not loaded yet. The engine's command waits for the server itself. */
  if (restore_rules_use_engine(&rules) && status && status->phase == MODEL__PHASE__PHASE_RUNNING && !status->restarts)
    return 0;
  if (project_is_sandbox(b->project) && status && !status->ended_ms && status->phase != MODEL__PHASE__PHASE_RUNNING)
    return err_set(err, ERR_BUSY, "the sandbox cannot start an instance yet"); /* it reports that as its own failure */
  if (now_ms - op->since_ms > LOADER_LIMIT_MS || (status && (status->restarts >= LOADER_RESTARTS_MAX || status->phase == MODEL__PHASE__PHASE_FAILED)))
    return err_set(err, ERR_TIMEOUT, "the instance that loads the dump did not become ready%s%s", *why ? ": " : "", why);
  return err_set(err, ERR_BUSY, "starting an instance to load the dump");
}
