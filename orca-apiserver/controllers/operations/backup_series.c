/* restore-backups and drill-backup: restore or verify several backups, one after the other. The backup controller does the work.
 *
 * Each step's subject is a backup ID. Its started_ms is set in the transaction that requests the work, so no backup is restored twice. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/backups/backup_use_request.h"
#include "orca-apiserver/views/verification_view.h"

#define BUSY_MS (INT64_C(3600) * 1000) /* for which a backup of the same volumes is waited for */

static bool restores(const struct operation_round *round) {
  return operation_is(round->operation, OPERATION_RESTORE_BACKUPS);
}

static Model__OperationStep *current_step(const Model__Operation *operation) {
  for (size_t i = 0; i < operation->n_steps; i++)
    if (operation->steps[i]->state == OPERATION(RUNNING))
      return operation->steps[i];
  return NULL;
}

static void request(const struct operation_round *round, const Model__Backup *backup, Model__OperationStep *step) {
  const struct backup_use_request use = {.restore = restores(round), .stop = restores(round), .by = round->operation->by, .now_ms = round->now_ms};

  /* A refused request may leave changes in its transaction, so it is tried first. */
  struct err err;
  struct storec_txn *trial = storec_txn_new();
  int rc = backup_request_use(round->writer, backup, &use, trial, &err);
  storec_txn_free(trial);
  if (rc == 0)
    rc = backup_request_use(round->writer, backup, &use, round->txn, &err);

  if (rc == 0) {
    PB_SET(step, started_ms, round->now_ms);
    operation_set_step(step, OPERATION(RUNNING), "%s", use.restore ? "restoring" : "verifying");
  } else if (err.code == ERR_BUSY && round->now_ms - round->operation->phase_ms < BUSY_MS) {
    operation_set_step(step, OPERATION(RUNNING), "delayed: %s", err.msg);
  } else {
    operation_set_step(step, OPERATION(FAILED), "%s", err.msg);
  }
}

static void follow(const struct operation_round *round, const Model__Backup *backup, Model__OperationStep *step) {
  const Model__BackupUse *use = restores(round) ? backup->restore : backup->verify;
  if (backup_use_is_open(use))
    return;

  if (!use) {
    operation_set_step(step, OPERATION(FAILED), "the result is no longer available: see `orcactl backup list`");
  } else if (use->start_error) {
    operation_set_step(step, OPERATION(FAILED), "the data was restored, but %s", use->start_error);
  } else if (*PB_STR(use->error)) {
    operation_set_step(step, OPERATION(FAILED), "%s", use->error);
  } else if (restores(round)) {
    operation_set_step(step, OPERATION(SUCCEEDED), "restored on %s%s%s", PB_STR(use->done_on), *PB_STR(use->note) ? ", with a warning: " : "",
                       PB_STR(use->note));
  } else {
    AUTO_FREE char *summary = verification_summary(backup);
    operation_set_step(step, OPERATION(SUCCEEDED), "%s", PB_STR(summary));
  }
}

static void advance_step(const struct operation_round *round, Model__OperationStep *step) {
  const Model__Backup *backup = backup_by_id(round->cache, step->subject, NULL);

  if (!backup)
    operation_set_step(step, OPERATION(FAILED), "the backup no longer exists: see `orcactl backup list`");
  else if (!step->started_ms)
    request(round, backup, step);
  else
    follow(round, backup, step);

  if (step->state != OPERATION(RUNNING))
    PB_SET(round->operation, phase_ms, round->now_ms);
}

static void conclude(const struct operation_round *round) {
  Model__Operation *operation = round->operation;

  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    if (step->state == OPERATION(SUCCEEDED))
      continue;

    AUTO_FREE char *error = xasprintf("%zu of %zu backups were not %s; %s: %s", operation_count_steps(operation, OPERATION(FAILED)),
                                      operation->n_steps, restores(round) ? "restored" : "verified", step->subject, PB_STR(step->detail));
    operation_end(operation, OPERATION(FAILED), error, round->now_ms);
    return;
  }
  operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
}

static void advance(const struct operation_round *round) {
  Model__OperationStep *step = current_step(round->operation);
  if (step)
    advance_step(round, step);
  else
    conclude(round);
}

/* A restore that has begun runs to its end, which also starts its services again. A verification removes its sandbox itself. */
static void cancel(const struct operation_round *round) {
  Model__OperationStep *step = current_step(round->operation);
  if (step && step->started_ms && restores(round)) {
    advance_step(round, step);
    return;
  }

  while ((step = current_step(round->operation)))
    operation_set_step(step, OPERATION(CANCELLED), "skipped");
  operation_end_cleanup(round->operation, round->now_ms);
}

const struct operation_kind restore_backups_kind = {.name = OPERATION_RESTORE_BACKUPS, .advance = advance, .cancel = cancel};
const struct operation_kind drill_backup_kind = {.name = OPERATION_DRILL_BACKUP, .advance = advance, .cancel = cancel};
