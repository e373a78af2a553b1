/* Sees the restore of one backup through. The backup controller does the work; this requests it again once a suitable server has joined. */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/restore_steps.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/backups/backup_restore.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_links.h"

static bool is_present(const struct api_cache *cache, const Model__Backup *backup, const char *name, int64_t before_ms) {
  const Model__VolumeRecord *volume = volume_get(cache, backup->project, name, backup_restore_slot(cache, backup), NULL);
  return volume_is_reachable(cache, volume) && volume_current(volume)->since_ms <= before_ms && !volume_is_placeholder(volume);
}

static bool all_present(const struct api_cache *cache, const Model__Backup *backup, const Model__OperationStep *step, int64_t before_ms) {
  for (size_t i = 0; i < step->n_items; i++)
    if (!is_present(cache, backup, step->items[i], before_ms))
      return false;
  return true;
}

static bool has_unreachable_new_volume(const struct operation_round *round, const Model__Backup *backup, const Model__OperationStep *step) {
  for (size_t i = 0; i < step->n_items; i++) {
    const Model__VolumeRecord *volume = volume_get(round->cache, backup->project, step->items[i], backup_restore_slot(round->cache, backup), NULL);
    if (recovery_volume_is_new(round->operation, volume) && !volume_is_reachable(round->cache, volume))
      return true;
  }
  return false;
}

static const Model__Backup *best_backup(const struct api_cache *cache, const Model__Backup *planned, const Model__OperationStep *step) {
  struct api_records all = api_records_of(cache, API_BACKUPS, planned->project, planned->service);
  const Model__Backup *best = planned;

  for (const Model__Backup *backup; (backup = api_next(&all));)
    if (recovery_can_replace(cache, backup, planned, step->items, step->n_items) && backup_is_preferred(cache, backup, best))
      best = backup;
  return best;
}

static bool is_in_target(const Model__Backup *backup, const char *target) {
  for (size_t i = 0; i < backup->n_copies; i++)
    if (backup_copy_is_usable(backup->copies[i]) && strcmp(PB_STR(backup->copies[i]->target), target) == 0)
      return true;
  return false;
}

static const Model__Backup *best_in_other_target(const struct api_cache *cache, const Model__Backup *failed, const Model__OperationStep *step) {
  struct api_records all = api_records_of(cache, API_BACKUPS, failed->project, failed->service);
  const Model__Backup *best = NULL;

  for (const Model__Backup *backup; (backup = api_next(&all));) {
    bool elsewhere = false;
    for (size_t i = 0; i < backup->n_copies; i++)
      elsewhere |= backup_copy_is_usable(backup->copies[i]) && !is_in_target(failed, PB_STR(backup->copies[i]->target));

    if (elsewhere && recovery_can_replace(cache, backup, failed, step->items, step->n_items) && backup_is_preferred(cache, backup, best))
      best = backup;
  }
  return best;
}

/* Only the user knows whether a target is lost or merely not mounted, so older data is never chosen automatically. */
static void fail(const struct api_cache *cache, const Model__Backup *failed, Model__OperationStep *step) {
  const Model__Backup *other = best_in_other_target(cache, failed, step);
  if (!other) {
    operation_set_step(step, OPERATION(FAILED), "%s", failed->restore->error);
    return;
  }

  char id[BACKUP_ID_MAX];
  backup_id(other, id);
  operation_set_step(step, OPERATION(FAILED),
                     "%s. If that target is lost, run `orcactl backup restore %s` to use an older backup from another target", failed->restore->error,
                     id);
}

static bool all_removed(const struct api_cache *cache, const Model__Backup *backup, const Model__OperationStep *step) {
  for (size_t i = 0; i < step->n_items; i++)
    if (volume_exists(volume_get(cache, backup->project, step->items[i], backup_restore_slot(cache, backup), NULL)))
      return false;
  return true;
}

static Model__BackupUse *new_request(const struct operation_round *round, const Model__Backup *backup, const Model__OperationStep *step) {
  Model__BackupUse *use = pb_new(&model__backup_use__descriptor);
  use->by = xstrdup(round->operation->by);
  PB_SET(use, requested_ms, round->now_ms);
  PB_SET(use, stop, true);

  use->lost_volumes = xcalloc(step->n_items, sizeof *use->lost_volumes);
  for (size_t i = 0; i < step->n_items; i++)
    if (!is_present(round->cache, backup, step->items[i], INT64_MAX))
      use->lost_volumes[use->n_lost_volumes++] = xstrdup(step->items[i]);
  return use;
}

static int dry_run(const struct operation_round *round, const Model__Backup *requested, struct err *err) {
  AUTO_PB Model__Backup *copy = api_copy_or_new(requested, &model__backup__descriptor);
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(round->writer, txn, round->operation->by);

  int rc = backup_restore_begin(&edit, copy, err);
  volume_edit_end(&edit);
  storec_txn_free(txn);
  return rc;
}

static bool lacks_server(const struct api_cache *cache, const Model__Backup *requested) {
  const Model__BackupUse *use = requested->restore;
  struct volume_links links;
  struct err err;
  if (volume_links_find(cache, requested->project, backup_restore_slot(cache, requested), (const char *const *)use->lost_volumes, use->n_lost_volumes,
                        &links, &err) < 0)
    return false;

  char node[64];
  for (size_t i = 0; i < links.count; i++)
    links.volumes[i].replaced = names_contain(use->lost_volumes, use->n_lost_volumes, links.volumes[i].name);
  return volume_links_choose_node(cache, &links, "", node, &err) < 0;
}

/* At least one of the step's volumes must be missing: a request without lost_volumes would replace them all. */
static void request(const struct operation_round *round, const Model__Backup *backup, Model__OperationStep *step) {
  AUTO_PB Model__Backup *requested = api_copy_or_new(backup, &model__backup__descriptor);
  pb_free(requested->restore);
  requested->restore = new_request(round, backup, step);
  assert(requested->restore->n_lost_volumes);

  struct err err;
  if (dry_run(round, requested, &err) < 0) {
    if (err.code != ERR_UNPROCESSABLE)
      operation_set_step(step, OPERATION(RUNNING), "delayed: %s", err.msg);
    else if (lacks_server(round->cache, requested))
      operation_set_step(step, OPERATION(RUNNING), STEP_BLOCKED " for a server (`orcactl node add`): %s", err.msg);
    else
      operation_set_step(step, OPERATION(FAILED), "%s", err.msg);
    return;
  }

  char id[BACKUP_ID_MAX], key[KEY_MAX];
  uint64_t mod;
  backup_id(backup, id);
  backup_key(backup, key);
  api_record_at(round->cache, API_BACKUPS, key, &mod);
  api_put_at(round->txn, key, mod, &requested->base);
  api_set_text(&step->subject, id);
}

void restore_volumes_advance(const struct operation_round *round, Model__OperationStep *step) {
  const struct api_cache *cache = round->cache;
  const Model__Backup *backup = backup_by_id(cache, step->subject, NULL);
  if (!backup && round->operation->attempt_ms != round->operation->created_ms) {
    operation_set_step(step, OPERATION(SUCCEEDED), "skipped: the backup has expired"); /* a missing volume still fails its service's step */
    return;
  }
  if (!backup) {
    operation_set_step(step, OPERATION(FAILED), "the backup no longer exists: see `orcactl backup list`");
    return;
  }

  const Model__BackupUse *use = backup->restore;
  const Model__BackupScan *scan = api_record_at(cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  bool has_run = use && use->n_lost_volumes && use->attempts && use->requested_ms >= round->operation->created_ms;

  if (backup_use_is_open(use))
    operation_set_step(step, OPERATION(RUNNING), "restoring");
  else if (has_run && !*PB_STR(use->error))
    operation_set_step(step, OPERATION(SUCCEEDED), "restored on %s", PB_STR(use->done_on));
  else if (has_run && use->ended_ms >= round->operation->attempt_ms && !all_present(cache, backup, step, use->requested_ms))
    fail(cache, backup, step);
  else if (has_run && all_removed(cache, backup, step))
    operation_set_step(step, OPERATION(SUCCEEDED), "skipped: its volumes were removed");
  else if (all_present(cache, backup, step, INT64_MAX))
    operation_set_step(step, OPERATION(SUCCEEDED),
                       "not restored: these volumes are available on a node again. To replace them, run `orcactl backup restore %s`", step->subject);
  else if (has_unreachable_new_volume(round, backup, step))
    operation_set_step(
        step, OPERATION(FAILED),
        "a volume was restored or reset since the recovery began, and is unreachable: start its node, or replace it with `orcactl backup restore %s`",
        step->subject);
  else if (scan && !scan->ended_ms)
    operation_set_step(step, OPERATION(RUNNING), "listing the backups in the targets");
  else
    request(round, best_backup(cache, backup, step), step);
}
