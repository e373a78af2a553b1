#include "orca-apiserver/views/operation_view.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/state/operations/database_work.h"
#include "orca-apiserver/views/operation_adapters.h"

#define CLEANUP_MS (INT64_C(5) * 60 * 1000) /* after which a cleanup counts as stuck */

enum weight { RUNNING = 20, FAILED = 34, FAILED_WITH_REMAINS = 60, STUCK = 85, BLOCKS_CLIENTS = 90 };

bool operation_is_cancellable(const Model__Operation *operation) {
  if (operation->state == OPERATION(RUNNING))
    return !operation->irreversible && !operation->cancel_requested && !operation->failing;
  return operation->state == OPERATION(FAILED) && !operation_is_adapted(operation);
}

const char *operation_why_irreversible(const Model__Operation *operation) {
  static const struct {
    const char *kind, *reason;
  } reasons[] = {
      {OPERATION_DB_UPGRADE, "the new version may already have accepted writes"},
      {OPERATION_DB_IMPORT, "the copy is complete, and the source has been stopped"},
      {OPERATION_DATA_ROLLBACK, "code and data have been switched. `orcactl checkpoint list` shows the checkpoint that undoes it"},
      {OPERATION_DRILL_ADDRESS, "the floating IP has already been released"},
      {OPERATION_RESTORE,
       "it is no longer preparing new copies of the volumes, or is part of a cluster recovery. `orcactl volume revert` undoes a finished restore"},
      {OPERATION_VERIFY, "it has replaced the backup's previous result, and a damaged backup must not go unreported. It changes no data"},
      {OPERATION_MOVE, "it has stopped the services, and is switching to the new copy"},
      {OPERATION_DEPLOY, "its services have already been changed. `orcactl rollback` or another deploy replaces it"},
  };

  for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
    if (operation_is(operation, reasons[i].kind))
      return reasons[i].reason;
  return "its current phase cannot be undone";
}

static const char *current_detail(const Model__Operation *operation) {
  for (size_t i = 0; i < operation->n_steps; i++)
    if (operation->steps[i]->state == OPERATION(RUNNING) && *PB_STR(operation->steps[i]->detail))
      return operation->steps[i]->detail;
  return "";
}

static void database_json(const Model__DatabaseWork *work, struct api_json *json) {
  api_json_object(json, "database");
  api_json_str(json, "source", PB_STR(work->source));
  api_json_str(json, "target", PB_STR(work->target));
  api_json_u64(json, "from", work->from_major);
  api_json_u64(json, "to", work->to_major);
  api_json_str(json, "image", PB_STR(work->image));
  api_json_str(json, "data_directory", PB_STR(work->data_directory));
  api_json_str(json, "old_volume", PB_STR(work->old_volume));
  api_json_str(json, "new_volume", PB_STR(work->new_volume));
  api_json_str(json, "restore_to", PB_STR(work->restore_to));
  api_json_u64(json, "bytes", work->bytes);
  api_json_str(json, "deploy", PB_STR(work->deploy));
  if (work->plan)
    api_json_raw(json, "plan", work->plan);
  api_json_object_end(json);
}

static const char *rehearsal_result(const Model__Operation *operation) {
  if (operation->state == OPERATION(RUNNING))
    return "running";
  if (operation->state == OPERATION(SUCCEEDED))
    return "passed";
  return operation->rehearsal->result == MODEL__REHEARSAL_RESULT__REHEARSAL_FAILED ? "failed" : "could_not_rehearse";
}

static void rehearsed_service_json(const Model__RehearsedService *service, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_id(json, "service", service->project, service->name);
  api_json_bool(json, "job", service->job);
  api_json_bool(json, "changed", service->changed);
  api_json_bool(json, "ready", service->ready);
  api_json_str(json, "image", service->images ? PB_STR(service->images->image) : "");
  api_json_str(json, "log", PB_STR(service->log));

  if (service->has_migration_ms) {
    api_json_object(json, "migration");
    api_json_u64(json, "duration_ms", service->migration_ms);
    api_json_str(json, "log", PB_STR(service->migration_log));
    api_json_object_end(json);
  }
  if (service->smoke_test_log) {
    api_json_object(json, "smoke_test");
    api_json_bool(json, "passed", service->smoke_tested);
    api_json_str(json, "log", service->smoke_test_log);
    api_json_object_end(json);
  }
  api_json_object_end(json);
}

static void rehearsal_json(const Model__Operation *operation, struct api_json *json) {
  const Model__RehearsalWork *work = operation->rehearsal;
  api_json_object(json, "rehearsal");
  api_json_str(json, "result", rehearsal_result(operation));
  api_json_time(json, "data_time", work->data_ms);
  if (work->data_ms && operation->ended_ms > work->data_ms)
    api_json_u64(json, "data_age_ms", (uint64_t)(operation->ended_ms - work->data_ms));
  if (work->update)
    api_json_str(json, "image", PB_STR(work->update->image));
  api_json_strings(json, "notes", work->notes, work->n_notes);

  api_json_array(json, "services");
  for (size_t i = 0; i < work->n_services; i++)
    rehearsed_service_json(work->services[i], json);
  api_json_array_end(json);
  api_json_object_end(json);
}

static void data_rollback_json(const Model__DataRollbackWork *work, struct api_json *json) {
  api_json_object(json, "data_rollback");
  api_json_str(json, "checkpoint", PB_STR(work->checkpoint));
  api_json_str(json, "undo", PB_STR(work->undo));
  api_json_str(json, "deploy", PB_STR(work->deploy));
  api_json_strings(json, "notes", work->notes, work->n_notes);
  api_json_object_end(json);
}

static void drill_json(const Model__DrillWork *drill, struct api_json *json) {
  api_json_object(json, "drill");
  api_json_bool(json, "was_drained", drill->was_drained);
  api_json_u64(json, "instances", drill->instances);
  api_json_u64(json, "remaining", drill->remaining);
  api_json_str(json, "from", PB_STR(drill->from));
  api_json_str(json, "to", PB_STR(drill->to));
  api_json_object_end(json);
}

void operation_json(const Model__Operation *operation, struct api_json *json) {
  api_json_str(json, "id", PB_STR(operation->id));
  api_json_str(json, "kind", PB_STR(operation->kind));
  api_json_str(json, "subject", PB_STR(operation->subject));
  api_json_strings(json, "projects", operation->projects, operation->n_projects);
  api_json_str(json, "state", operation_state_name(operation->state));
  api_json_str(json, "phase", PB_STR(operation->phase));
  api_json_str(json, "error", PB_STR(operation->error));
  api_json_bool(json, "cancel_requested", operation->cancel_requested);
  api_json_bool(json, "cancellable", operation_is_cancellable(operation));
  api_json_str(json, "by", PB_STR(operation->by));
  api_json_time(json, "created", operation->created_ms);
  api_json_time(json, "ended", operation->ended_ms);

  api_json_object(json, "progress");
  api_json_u64(json, "done", operation_count_steps(operation, OPERATION(SUCCEEDED)));
  api_json_u64(json, "total", operation->n_steps);
  api_json_str(json, "detail", current_detail(operation));
  api_json_object_end(json);

  if (operation->data_rollback)
    data_rollback_json(operation->data_rollback, json);
  if (operation->database)
    database_json(operation->database, json);
  if (operation->rehearsal)
    rehearsal_json(operation, json);
  if (operation->drill)
    drill_json(operation->drill, json);

  api_json_array(json, "steps");
  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    api_json_object(json, NULL);
    api_json_str(json, "kind", PB_STR(step->kind));
    api_json_str(json, "subject", PB_STR(step->subject));
    api_json_str(json, "state", operation_state_name(step->state));
    api_json_str(json, "detail", PB_STR(step->detail));
    api_json_bool(json, "blocked", operation_step_is_blocked(step));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* ---- status ---- */

static bool is_superseded(const struct api_cache *cache, const Model__Operation *operation) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *other; (other = api_next(&all));) {
    bool same_work = operation_is(other, operation->kind) && strcmp(PB_STR(other->subject), PB_STR(operation->subject)) == 0;
    if (same_work && other->created_revision > operation->created_revision)
      return true;
  }
  return false;
}

static bool has_remains(const Model__Operation *operation) {
  const Model__OperationStep *cleanup = operation_find_step(operation, OPERATION_PHASE_CLEANUP, PB_STR(operation->subject));
  return operation->database && (!cleanup || cleanup->state != OPERATION(SUCCEEDED));
}

/* Returns a database whose clients the operation may be blocking, or NULL. */
static const char *blocked_database(const Model__Operation *operation) {
  const Model__DatabaseWork *work = operation->database;
  if (!work)
    return NULL;
  if (work->has_target_instance && operation_is(operation, OPERATION_DB_IMPORT) && (!work->has_locked_instance || operation->irreversible))
    return work->target;
  return work->has_locked_instance || work->stopped_ms ? work->source : NULL;
}

static void add_running(struct health_summary *summary, const Model__Operation *operation, int64_t now_ms) {
  bool cleans_up = operation->failing || operation->cancel_requested;
  const char *blocked = blocked_database(operation);

  if (cleans_up && now_ms - operation->phase_ms > CLEANUP_MS && operation->database)
    health_summary_add(summary, STUCK, "operation %s is stuck in its cleanup: %s", operation->id, current_detail(operation));
  else if (blocked)
    health_summary_add(summary, BLOCKS_CLIENTS, "%s is unavailable while its data is copied: `orcactl operations follow %s`", blocked, operation->id);
  else
    health_summary_add(summary, RUNNING, "operation %s is running: `orcactl operations follow %s`", operation->id, operation->id);
}

void operations_health_summary(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who, int64_t now_ms) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *operation; (operation = api_next(&all));) {
    if (operation_is(operation, OPERATION_RESTORE_CLUSTER) || !operation_is_visible(cache, operation, who))
      continue;
    if (summary->project && !names_contain(operation->projects, operation->n_projects, summary->project))
      continue;
    if (operation->masking && operation->ended_ms) /* the preview reports it */
      continue;
    if (operation->rehearsal && !operation->rehearsal->update && operation->ended_ms) /* the client or the push has reported it */
      continue;

    if (operation->state == OPERATION(RUNNING))
      add_running(summary, operation, now_ms);
    else if (operation->state == OPERATION(FAILED) && !is_superseded(cache, operation))
      health_summary_add(summary, has_remains(operation) ? FAILED_WITH_REMAINS : FAILED,
                         "operation %s failed: see `orcactl operations follow %s`, then dismiss it with `orcactl operations cancel %s`",
                         operation->id, operation->id, operation->id);
  }
}
