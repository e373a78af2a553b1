/* The operation that follows the confirmation of a recovery plan.
 *
 *   phase     ends when
 *   data      every volume and database step has succeeded or failed. Steps wait for servers that have yet to join;
 *             meanwhile, the services that have their data are checked
 *   services  all services are ready at the same time, or the others have no prospect of it
 */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/checkpoints/backup_mismatch.h"
#include "orca-apiserver/controllers/operations/restore_steps.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_recovery.h"

#define PHASE_DATA "data"
#define PHASE_SERVICES "services"
#define ATTEMPT_TIMEOUT_MS (INT64_C(24) * 3600 * 1000)
#define START_TIMEOUT_MS (INT64_C(15) * 60 * 1000)
#define SETTLE_MS 5000 /* an instance without a probe is ready before it has opened its data */

static bool is_kind(const Model__OperationStep *step, const char *kind) {
  return strcmp(PB_STR(step->kind), kind) == 0;
}

static void conclude(const struct operation_round *round, const char *prefix) {
  Model__Operation *operation = round->operation;
  size_t unfinished = operation->n_steps - operation_count_steps(operation, OPERATION(SUCCEEDED));

  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    if (step->state == OPERATION(SUCCEEDED))
      continue;

    AUTO_FREE char *error = xasprintf("%s%zu of %zu steps are unfinished; %s %s: %s", prefix, unfinished, operation->n_steps, step->kind,
                                      step->subject, PB_STR(step->detail));
    operation_end(operation, OPERATION(FAILED), error, round->now_ms);
    return;
  }

  assert(strcmp(operation->phase, PHASE_SERVICES) == 0);
  operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
}

/* ---- services ---- */

/* Any service of a project may need its database, and crash without it. */
static bool waits_for_data(const struct api_view *view) {
  struct api_records volumes = volumes_of_project(view->cache, view->service->project);

  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));)
    if (spec_uses_volume(view->spec, volume->name) && recovery_restores_volume(view->cache, volume))
      return true;

  struct api_records services = api_records_of_project(view->cache, API_SERVICES, view->service->project);
  for (const Model__Service *service; (service = api_next(&services));)
    if (recovery_restores_database(view->cache, service))
      return true;
  return false;
}

static void add_service_steps(const struct operation_round *round, bool only_with_data) {
  struct api_records services = api_records(round->cache, API_SERVICES);

  for (const Model__Service *service; (service = api_next(&services));) {
    struct api_view view;
    api_view(round->cache, round->stats, service, &view);
    if (!view.replicas || backup_project_is_temporary(round->cache, service->project))
      continue;

    AUTO_FREE char *subject = xasprintf("%s/%s", service->project, service->name);
    if (operation_find_step(round->operation, RECOVERY_STEP_SERVICE, subject) || (only_with_data && waits_for_data(&view)))
      continue;

    Model__OperationStep *step = operation_add_step(round->operation, RECOVERY_STEP_SERVICE, subject);
    PB_SET(step, restarts, view.restarts);
  }
}

static void remove_service_steps(Model__Operation *operation) {
  while (operation->n_steps && is_kind(operation->steps[operation->n_steps - 1], RECOVERY_STEP_SERVICE))
    pb_free(operation->steps[--operation->n_steps]);
}

/* step->started_ms: since when the service has been ready without interruption. */
static enum restored_service check_service(const struct operation_round *round, Model__OperationStep *step) {
  const Model__Service *service = api_record(round->cache, API_SERVICES, step->subject, NULL);
  if (!service || service->stopped) {
    operation_set_step(step, OPERATION(SUCCEEDED), "skipped: it was stopped or removed");
    return RESTORED_READY;
  }

  struct api_view view;
  api_view(round->cache, round->stats, service, &view);
  enum restored_service result = restore_service_judge(round, &view, step);
  if (result != RESTORED_READY) {
    PB_SET(step, started_ms, 0);
    return result;
  }

  if (!step->started_ms)
    PB_SET(step, started_ms, round->now_ms);
  if (round->now_ms - step->started_ms < SETTLE_MS)
    return RESTORED_STARTING;

  return restore_service_confirm(round, &view, step);
}

static void advance_services(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  size_t count[RESTORED_BROKEN + 1] = {0};
  for (size_t i = 0; i < operation->n_steps; i++)
    if (is_kind(operation->steps[i], RECOVERY_STEP_SERVICE))
      count[check_service(round, operation->steps[i])]++;

  /* A broken service may only lack one that has yet to start. Time spent waiting for servers does not count. */
  int64_t waited = round->now_ms - operation->phase_ms;
  if (count[RESTORED_UNPLACED]) {
    if (waited > START_TIMEOUT_MS / 10)
      PB_SET(operation, phase_ms, round->now_ms);
  } else if (!count[RESTORED_STARTING]) {
    conclude(round, "");
  } else if (waited > START_TIMEOUT_MS) {
    conclude(round, "timed out: ");
  }
}

/* ---- data ---- */

static void begin_attempt(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  remove_service_steps(operation);

  /* A target that was unreadable in the last attempt may have newer backups. */
  if (operation->attempt_ms != operation->created_ms && operation_count_steps(operation, OPERATION(RUNNING)))
    backup_add_scan(round->cache, NULL, NULL, round->now_ms, round->txn);
  operation_set_phase(operation, PHASE_DATA, round->now_ms);
}

static bool is_running_data_step(const Model__OperationStep *step) {
  return step->state == OPERATION(RUNNING) && !is_kind(step, RECOVERY_STEP_SERVICE);
}

static bool only_waits_for_servers(const Model__Operation *operation) {
  bool blocked = false;

  for (size_t i = 0; i < operation->n_steps; i++) {
    if (!is_running_data_step(operation->steps[i]))
      continue;
    if (!operation_step_is_blocked(operation->steps[i]))
      return false;
    blocked = true;
  }
  return blocked;
}

/* These results are provisional: a service may crash only because it needs one that waits for a server. */
static void check_services_with_data(const struct operation_round *round) {
  add_service_steps(round, true);

  for (size_t i = 0; i < round->operation->n_steps; i++) {
    Model__OperationStep *step = round->operation->steps[i];
    if (!is_kind(step, RECOVERY_STEP_SERVICE))
      continue;

    /* A crash-looping service runs briefly between its crashes. */
    AUTO_FREE char *failure = step->state == OPERATION(FAILED) ? xstrdup(PB_STR(step->detail)) : NULL;
    if (check_service(round, step) == RESTORED_STARTING && failure)
      operation_set_step(step, OPERATION(FAILED), "%s", failure);
  }
}

/* The plan's warning may be outdated: a retry can choose another backup, and a node can return with its volumes. */
static void report_mismatch(const struct operation_round *round, const Model__OperationStep *step) {
  if (!is_kind(step, RECOVERY_STEP_VOLUMES) || step->state != OPERATION(SUCCEEDED))
    return;

  const Model__Backup *backup = backup_by_id(round->cache, step->subject, NULL);
  const Model__BackupUse *use = backup ? backup->restore : NULL;
  if (!use || !use->attempts || use->requested_ms < round->operation->created_ms || *PB_STR(use->error))
    return;

  AUTO_FREE char *mismatch = backup_mismatch(round->cache, round->keyring, backup);
  if (!mismatch)
    return;

  remove_service_steps(round->operation); /* they must come last */
  operation_set_step(operation_add_step(round->operation, RECOVERY_STEP_MISMATCH, step->subject), OPERATION(SUCCEEDED), "restored, but %s", mismatch);
}

static void advance_data(const struct operation_round *round) {
  Model__Operation *operation = round->operation;

  for (size_t i = 0; i < operation->n_steps && !storec_txn_ops(round->txn); i++) {
    Model__OperationStep *step = operation->steps[i];
    if (!is_running_data_step(step))
      continue;
    if (is_kind(step, RECOVERY_STEP_DATABASE))
      restore_database_advance(round, step);
    else
      restore_volumes_advance(round, step);
    report_mismatch(round, step);
  }

  if (only_waits_for_servers(operation)) {
    check_services_with_data(round);
    return;
  }

  remove_service_steps(operation);
  if (operation_count_steps(operation, OPERATION(RUNNING)))
    return;
  if (operation_count_steps(operation, OPERATION(FAILED))) {
    conclude(round, "");
    return;
  }

  add_service_steps(round, false);
  operation_set_phase(operation, PHASE_SERVICES, round->now_ms);
}

static void advance(const struct operation_round *round) {
  const Model__Operation *operation = round->operation;

  if (!operation->phase)
    begin_attempt(round);
  else if (strcmp(operation->phase, PHASE_DATA) == 0)
    advance_data(round);
  else
    advance_services(round);

  if (operation_count_steps(operation, OPERATION(RUNNING)) && round->now_ms - operation->attempt_ms > ATTEMPT_TIMEOUT_MS)
    conclude(round, "timed out after 24 hours: ");
}

const struct operation_kind restore_cluster_kind = {.name = OPERATION_RESTORE_CLUSTER, .advance = advance};
