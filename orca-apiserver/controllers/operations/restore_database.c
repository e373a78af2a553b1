/* Restores an archived PostgreSQL cluster: gives each member a volume as servers join, waits for the members, and takes a new base backup. */
#include <assert.h>
#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/restore_steps.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

#define BACKUP_ATTEMPTS 3u
#define BACKUP_RETRY_MS 10000

/* ---- volumes ---- */

static int reset_member(const struct operation_round *round, const Model__ServiceSpec *spec, const Model__VolumeRecord *volume,
                        struct storec_txn *txn, struct err *err) {
  AUTO_FREE char *id = xasprintf("recover-%" PRIx64 "-%" PRIx64, (uint64_t)round->now_ms, round->cache->revision);
  struct volume_edit edit = volume_edit_begin(round->writer, txn, round->operation->by);
  struct member_reset reset;

  int rc = volume_begin_member_reset(&edit, spec, volume->member, id, "", &reset, err);
  Model__VolumeRecord *record = volume_edit_record(&edit, volume);
  if (rc == 0 && !record->operation)
    rc = err_set(err, ERR_CONFLICT, "member %u never had a volume", volume->member);

  if (rc == 0) {
    Model__VolumeCopy *copy = PB_BORROW(volume_copy(record, record->operation->copy));
    assert(copy);
    PB_SET(copy, from_archive, true);
    api_set_text(&copy->origin, "the database's archive");
  }
  volume_edit_end(&edit);
  return rc;
}

static void place_member(const struct operation_round *round, const Model__ServiceSpec *spec, const Model__VolumeRecord *volume,
                         Model__OperationStep *step) {
  /* A refused reset may leave changes in its transaction, so it is tried first. */
  struct err err;
  struct storec_txn *trial = storec_txn_new();
  int rc = reset_member(round, spec, volume, trial, &err);
  storec_txn_free(trial);

  if (rc == 0)
    rc = reset_member(round, spec, volume, round->txn, &err);
  if (rc < 0)
    operation_set_step(step, OPERATION(RUNNING), "%s: %s", err.code == ERR_UNPROCESSABLE ? STEP_BLOCKED : "delayed", err.msg);
}

/* Its data may be newer than the archive. */
static uint32_t surviving_member(const struct operation_round *round, const Model__Service *service, const Model__ServiceSpec *spec) {
  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = archived_database_volume(round->cache, spec, member);
    if (volume_is_reachable(round->cache, volume) && volume_current(volume)->since_ms < round->operation->created_ms)
      return member;
  }
  return 0;
}

/* Returns whether every member has its volume. */
static bool place_members(const struct operation_round *round, const Model__Service *service, const Model__ServiceSpec *spec,
                          Model__OperationStep *step) {
  for (uint32_t member = 1; member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = archived_database_volume(round->cache, spec, member);
    if (volume && volume_replacement(volume)) {
      operation_set_step(step, OPERATION(RUNNING), "creating the volume of member %u", member);
      return false;
    }
    if (!volume || recovery_volume_is_new(round->operation, volume) || volume_is_reachable(round->cache, volume))
      continue;

    const Model__VolumeOperation *last = volume->last_operation;
    if (last && *PB_STR(last->error) && last->since_ms >= round->operation->attempt_ms)
      operation_set_step(step, OPERATION(FAILED), "the volume of member %u was not created: %s", member, last->error);
    else
      place_member(round, spec, volume, step);
    return false;
  }
  return true;
}

/* ---- the first backup ---- */

/* The restored database is on a new timeline. A backup shows that the archive accepts it, which an empty database would fail. */
static void back_up(const struct operation_round *round, const Model__Service *service, Model__OperationStep *step) {
  struct api_records all = api_records_of(round->cache, API_BACKUPS, service->project, service->name);
  const Model__Backup *failed = NULL;
  unsigned failures = 0;
  operation_set_step(step, OPERATION(RUNNING), "taking a new base backup");

  for (const Model__Backup *backup; (backup = api_next(&all));) {
    if (!backup->ended_ms)
      return;
    if (!backup->by_command || backup->ended_ms < step->started_ms)
      continue;
    if (backup_is_complete(backup)) {
      operation_set_step(step, OPERATION(SUCCEEDED), "restored from its archive");
      return;
    }
    if (strcmp(PB_STR(backup->by), BACKUP_BY_SCHEDULE) != 0) {
      failed = backup;
      failures++;
    }
  }

  if (failures >= BACKUP_ATTEMPTS)
    operation_set_step(step, OPERATION(FAILED), "the database is running, but cannot write to its archive: %s", PB_STR(failed->error));
  if (failures >= BACKUP_ATTEMPTS || (failed && round->now_ms - failed->ended_ms < BACKUP_RETRY_MS))
    return;

  const struct backup_request request = {.by = round->operation->by, .now_ms = round->now_ms};
  struct backup_subject subject;
  struct backup_numbers numbers;
  struct err err;
  backup_subject_find(round->cache, service->project, service->name, &subject);
  if (backup_add_records(round->cache, &subject, &request, round->txn, &numbers, &err) < 0)
    operation_set_step(step, OPERATION(FAILED), "the database is running, but its backup was refused: %s", err.msg);
}

void restore_database_advance(const struct operation_round *round, Model__OperationStep *step) {
  const Model__Service *service = api_record(round->cache, API_SERVICES, step->subject, NULL);
  const Model__ServiceSpec *spec = archived_database_spec(round->cache, service);
  if (!spec) {
    operation_set_step(step, OPERATION(SUCCEEDED), "skipped: the service or its archive was removed");
    return;
  }

  uint32_t survivor = surviving_member(round, service, spec);
  if (survivor) {
    operation_set_step(step, OPERATION(SUCCEEDED), "not restored: member %u is back with its data", survivor);
    return;
  }

  if (!place_members(round, service, spec, step))
    return;
  if (service->stopped) {
    operation_set_step(step, OPERATION(SUCCEEDED), "the database is stopped, and will be restored from its archive when started");
    return;
  }

  struct api_view view;
  api_view(round->cache, round->stats, service, &view);
  if (!step->started_ms) {
    PB_SET(step, started_ms, round->now_ms);
    PB_SET(step, restarts, view.restarts);
  }

  enum restored_service result = restore_service_judge(round, &view, step);
  if (result == RESTORED_BROKEN)
    PB_SET(step, state, OPERATION(FAILED));
  else if (result == RESTORED_STARTING) /* a failed data step would not be checked again */
    PB_SET(step, state, OPERATION(RUNNING));
  else if (result == RESTORED_READY && backup_is_by_command(spec))
    back_up(round, service, step);
  else if (result == RESTORED_READY)
    operation_set_step(step, OPERATION(SUCCEEDED), "restored from its archive");
}
