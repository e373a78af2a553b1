/* `orcactl rollback --with-data`.
 *
 *   copy   fills new copies of the volumes from the checkpoint and tests the WAL archives, while the services run
 *   stop   stops all clients of the data. It ends with the one transaction that switches code and data (checkpoints/rollback_switch.h)
 *   start  follows the rollouts
 *
 * Until the switch, any other change of a client fails the operation, and the cleanup starts the clients again. Threads: the loop's. */
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/checkpoints/backup_mismatch.h"
#include "orca-apiserver/checkpoints/rollback_archive.h"
#include "orca-apiserver/checkpoints/rollback_switch.h"
#include "orca-apiserver/checkpoints/unfinished_revisions.h"
#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/rollback_members.h"
#include "orca-apiserver/state/volumes/volume_rollback.h"
#include "orca-apiserver/views/status_view.h"

#define STOPPING "stopping the services and jobs"
#define STOP_TIMEOUT_MINUTES 15
#define ARCHIVE_TIMEOUT_MS 120000
#define NOTES_MAX 8192u
#define UNDO_ADVICE "to undo the rollback, run `orcactl rollback %s --with-data --checkpoint %s`"

static bool is_in(const struct operation_round *round, const char *phase) {
  return strcmp(PB_STR(round->operation->phase), phase) == 0;
}

static Model__OperationStep *current_step(const struct operation_round *round) {
  return operation_add_step(round->operation, round->operation->phase, round->operation->subject);
}

static void enter(const struct operation_round *round, const char *phase, const char *detail) {
  if (round->operation->phase) {
    Model__OperationStep *finished = current_step(round);
    PB_SET(finished, state, OPERATION(SUCCEEDED));
  }

  operation_set_phase(round->operation, phase, round->now_ms);
  operation_set_step(current_step(round), OPERATION(RUNNING), "%s", detail);
}

static struct volume_rollback_status volumes_status(const struct operation_round *round) {
  return volume_rollback_status(round->cache, operation_project(round->operation), round->operation->id);
}

/* ---- before the switch ---- */

static int check_unchanged(const struct rollback_plan *plan, const Model__DataRollbackWork *work, struct err *err) {
  if (plan->count != work->n_members)
    return err_set(err, ERR_CONFLICT, "a client of the data was added or deleted during the rollback: run the rollback again");

  for (size_t i = 0; i < plan->count; i++) {
    const struct workload *workload = plan->items[i].workload;
    bool is_same = strcmp(workload->name, work->members[i]->name) == 0 && workload_is_unchanged(workload, work->members[i]);
    if (!is_same || (work->stopped && !workload_is_stopped(workload)))
      return err_set(err, ERR_CONFLICT, "%s was deployed or started during the rollback: run the rollback again", workload->name);
  }
  return 0;
}

static int check_plan(const struct operation_round *round, struct rollback_plan *plan, struct err *err) {
  struct api_principal who;
  if (!operation_caller(round->cache, round->operation, round->now_ms, &who))
    return err_set(err, ERR_DENIED, "token %s no longer has the required permissions", PB_STR(round->operation->by));
  return rollback_plan_check(plan, round->writer, round->keyring, &who, err);
}

static int begin(const struct operation_round *round, const Model__Checkpoint *checkpoint, struct err *err) {
  struct volume_edit edit = volume_edit_begin(round->writer, round->txn, round->operation->by);
  int rc = volume_rollback_begin(&edit, checkpoint->project, checkpoint->snapshot, round->operation->id, err);
  volume_edit_end(&edit);
  if (rc < 0)
    return -1;

  enter(round, "copy", "copying the checkpoint while the services run");
  return 0;
}

/* The periodic check of an idle database can be 30 minutes old. Returns 1 if the rollback may continue, 0 while the test runs, or -1. */
static int test_archive(const struct operation_round *round, const struct rollback_plan *plan, const struct rollback_item *item, struct err *err) {
  const Model__Service *service = item->workload->service;
  const Model__ServiceSpec *restored = rollback_plan_restored_holder(plan, item);
  if (!restored)
    return 1;

  char id[SERVICE_ID_MAX];
  Model__OperationStep *step = operation_find_step(round->operation, "archive", service_id(id, service->project, service->name));
  if (step && step->state == OPERATION(SUCCEEDED))
    return 1;

  const struct instance_command command = {
      .instance = rollback_archive_tester(round->cache, service, restored), .action = ENGINE_ARCHIVE_WAL, .timeout_ms = ARCHIVE_TIMEOUT_MS};
  if (!command.instance)
    return step ? err_set(err, ERR_CONFLICT, "%s lost its primary during the archive test: run the rollback again", id) : 1;

  step = operation_add_step(round->operation, "archive", id);
  const struct task_result result = task_command(round->tasks, round->operation, &command, "test write", false);
  if (result.state == TASK_FAILED) {
    operation_set_step(step, OPERATION(FAILED), "%s", result.error);
    return rollback_archive_refuse(service, result.error, err);
  }

  bool passed = result.state == TASK_SUCCEEDED;
  operation_set_step(step, passed ? OPERATION(SUCCEEDED) : OPERATION(RUNNING), "testing the WAL archive");
  return passed;
}

/* Stopping the other clients now would keep them down until this node works again. */
static int await_node(const struct operation_round *round, const Model__Instance *instance, struct err *err) {
  Model__OperationStep *step = current_step(round);
  if (!step->has_started_ms)
    PB_SET(step, started_ms, round->now_ms);

  if (round->now_ms - step->started_ms >= STOP_TIMEOUT_MINUTES * INT64_C(60000))
    return err_set(err, ERR_TIMEOUT, "%s cannot be stopped, because the agent or Docker is down on node %s: see `orcactl doctor`", instance->service,
                   instance->node);

  operation_set_step(step, OPERATION(RUNNING), "waiting for the agent and Docker on node %s; the services still run", instance->node);
  return 0;
}

static int stop_clients(const struct operation_round *round, struct rollback_plan *plan, struct err *err) {
  if (check_plan(round, plan, err) < 0)
    return -1;

  for (size_t i = 0; i < plan->count; i++) {
    int rc = test_archive(round, plan, &plan->items[i], err);
    if (rc <= 0)
      return rc;
  }

  const Model__Instance *unstoppable = rollback_plan_unstoppable(plan);
  if (unstoppable)
    return await_node(round, unstoppable, err);

  rollback_plan_record(plan, round->operation->data_rollback);
  PB_SET(round->operation->data_rollback, stopped, true);
  for (size_t i = 0; i < plan->count; i++)
    workload_set_stopped(plan->items[i].workload, true, round->now_ms, round->txn);

  struct volume_edit edit = volume_edit_begin(round->writer, round->txn, round->operation->by);
  volume_rollback_note_primaries(&edit, plan->all.project, round->operation->id);
  volume_edit_end(&edit);

  enter(round, "stop", STOPPING);
  return 0;
}

/* The scheduler deletes an instance only when its node has confirmed the end, or has been removed. */
static bool may_still_run(const struct workloads *all, const struct workload *workload) {
  if (api_records_of(all->cache, API_INSTANCES, all->project, workload->name).count)
    return true;

  if (workload->service) {
    const Model__Rollout *rollout = api_cache_rollout(all->cache, all->project, workload->name);
    return data_restore_is_due(workload->service, rollout);
  }

  const Model__JobState *state = api_cache_job_state(all->cache, all->project, workload->name);
  return !state || state->handled < workload->job->requested || api_live_runs(all->cache, workload->job);
}

/* Also stops one-off containers, which can start at any time. Returns the name of a client that has not stopped, or NULL. */
static const char *await_clients(const struct operation_round *round, const struct rollback_plan *plan) {
  const char *running = NULL;
  for (const struct workload *task = plan->all.list; task < plan->all.list + plan->all.count; task++) {
    if (!rollback_plan_stops_task(plan, task) || !may_still_run(&plan->all, task))
      continue;

    workload_set_stopped(task, true, round->now_ms, round->txn);
    running = task->name;
  }

  for (size_t i = 0; i < plan->count; i++)
    if (may_still_run(&plan->all, plan->items[i].workload))
      running = plan->items[i].workload->name;

  /* The dependencies of a deleted service are unknown. */
  struct api_records instances = api_records_of_project(round->cache, API_INSTANCES, plan->all.project);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (!workloads_find(&plan->all, PB_STR(instance->service)))
      running = instance->service;
  return running;
}

static void report_stop(const struct operation_round *round, const struct rollback_plan *plan) {
  const Model__Instance *instance = rollback_plan_unstoppable(plan);
  if (instance)
    operation_set_step(current_step(round), OPERATION(RUNNING), "waiting for the agent and Docker on node %s to stop %s", instance->node,
                       instance->service);
  else
    operation_set_step(current_step(round), OPERATION(RUNNING), STOPPING);
}

static int switch_when_stopped(const struct operation_round *round, struct rollback_plan *plan, enum volume_rollback_state state, struct err *err) {
  Model__Operation *operation = round->operation;
  const char *running = await_clients(round, plan);
  report_stop(round, plan);

  if (!running && state == VOLUME_ROLLBACK_FILLED) {
    struct volume_edit edit = volume_edit_begin(round->writer, round->txn, operation->by);
    volume_rollback_stop(&edit, plan->all.project, operation->id);
    volume_edit_end(&edit);
    return 0;
  }

  if (check_plan(round, plan, err) < 0)
    return -1;
  if (running || state != VOLUME_ROLLBACK_STOPPED) {
    if (round->now_ms - operation->phase_ms < STOP_TIMEOUT_MINUTES * INT64_C(60000))
      return 0;
    return err_set(err, ERR_TIMEOUT, "%s did not stop within %d minutes: see `orcactl ps`", running ? running : "a user of the volumes",
                   STOP_TIMEOUT_MINUTES);
  }

  if (rollback_switch(&(struct secret_edit){round->writer, round->keyring, operation->by, round->txn}, plan, operation, err) < 0)
    return -1;

  PB_SET(operation, irreversible, true);
  AUTO_FREE char *detail = xasprintf("code and data are restored; " UNDO_ADVICE, operation->subject, operation->data_rollback->undo);
  enter(round, "start", detail);
  return 0;
}

static int prepare(const struct operation_round *round, struct err *err) {
  const Model__DataRollbackWork *work = round->operation->data_rollback;
  const Model__Checkpoint *checkpoint = checkpoint_get(round->cache, operation_project(round->operation), work->checkpoint);
  if (!checkpoint)
    return err_set(err, ERR_NOT_FOUND, "checkpoint %s was deleted", work->checkpoint);

  AUTO(rollback_plan_fini) struct rollback_plan plan = rollback_plan_new(round->cache, round->keyring, checkpoint, round->operation->data_rollback);
  if (check_unchanged(&plan, work, err) < 0)
    return -1;
  if (!round->operation->phase)
    return begin(round, checkpoint, err);

  const struct volume_rollback_status volumes = volumes_status(round);
  if (volumes.state == VOLUME_ROLLBACK_FAILED)
    return err_set(err, ERR_IO, "%s", PB_STR(volumes.error));
  if (volumes.state == VOLUME_ROLLBACK_FILLING)
    return 0;
  return is_in(round, "copy") ? stop_clients(round, &plan, err) : switch_when_stopped(round, &plan, volumes.state, err);
}

/* ---- after the switch ---- */

/* Returns why the deploy has not started all services, or NULL. The caller frees it. */
static char *start_failure(const Model__DataRollbackWork *work, const Model__Deploy *deploy) {
  if (!work->deploy) /* all services stay stopped */
    return NULL;
  if (!deploy)
    return xstrdup("the record of their rollout is gone");

  for (size_t i = 0; i < deploy->n_services; i++)
    if (deploy->services[i]->result != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
      return xasprintf("%s: %s", deploy->services[i]->name, PB_STR(deploy->services[i]->reason));
  return NULL;
}

static const char *list_unfinished(const struct operation_round *round, struct buf *text) {
  const Model__DataRollbackWork *work = round->operation->data_rollback;
  const Model__Checkpoint *checkpoint = checkpoint_get(round->cache, operation_project(round->operation), work->checkpoint);
  struct api_smap notes = {0};
  if (checkpoint)
    unfinished_revisions_note(round->cache, checkpoint, work, &notes);

  for (size_t i = 0; i < notes.count; i++)
    buf_printf(text, "%s; ", notes.list[i].key);
  api_smap_clear(&notes, NULL);
  return buf_str(text);
}

static const char *wait_reason(const struct api_view *view) {
  if (*view->last_error)
    return view->last_error;
  return view->rollout && *PB_STR(view->rollout->phase) ? view->rollout->phase : view->status;
}

static char *recovery_advice(const struct operation_round *round) {
  return rollback_members_advice(round->cache, operation_project(round->operation), round->operation->id);
}

static void report_wait(const struct operation_round *round, const Model__Deploy *deploy) {
  AUTO_BUF struct buf waits = BUF_INIT(NOTES_MAX);
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    const Model__Service *service = api_cache_service(round->cache, entry->project, entry->name, NULL);
    if (!service || entry->has_result)
      continue;

    struct api_view view;
    api_view(round->cache, round->stats, service, &view);
    buf_printf(&waits, "%s%s (%s)", waits.len ? ", " : "", service->name, wait_reason(&view));
  }

  AUTO_FREE char *advice = recovery_advice(round);
  if (waits.len)
    operation_set_step(current_step(round), OPERATION(RUNNING), "%s%swaiting for %s; undo checkpoint: %s", PB_STR(advice), advice ? "; " : "",
                       buf_str(&waits), round->operation->data_rollback->undo);
}

static char *describe_failure(const struct operation_round *round, const char *failure) {
  AUTO_FREE char *advice = recovery_advice(round);
  return xasprintf("code and data were switched, but the services are not ready: %s%s%s", failure, advice ? "; " : "", PB_STR(advice));
}

/* An automatic backup would hold the volumes, and so block an immediate undo. */
static void advise_backups(const struct operation_round *round, struct buf *notes) {
  const Model__Checkpoint *undo = checkpoint_get(round->cache, operation_project(round->operation), round->operation->data_rollback->undo);
  AUTO_FREE char *commands = backup_mismatch_commands(round->cache, undo);
  if (commands)
    buf_printf(notes, "the latest backups predate this rollback, so check the data and run %s; ", commands);
}

static void await_start(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  const Model__Deploy *deploy = api_record(round->cache, API_DEPLOYS, PB_STR(operation->data_rollback->deploy), NULL);
  if (deploy && deploy_is_open(deploy)) {
    report_wait(round, deploy);
    return;
  }

  const struct volume_rollback_status volumes = volumes_status(round);
  AUTO_FREE char *failure = volumes.error ? xstrdup(volumes.error) : start_failure(operation->data_rollback, deploy);
  if (!failure && volumes.state == VOLUME_ROLLBACK_WRITING_BACK)
    return;

  AUTO_BUF struct buf notes = BUF_INIT(NOTES_MAX);
  AUTO_FREE char *error = failure ? describe_failure(round, failure) : NULL;
  if (!error)
    advise_backups(round, &notes);

  operation_set_step(current_step(round), error ? OPERATION(FAILED) : OPERATION(SUCCEEDED), "%s" UNDO_ADVICE, list_unfinished(round, &notes),
                     operation->subject, operation->data_rollback->undo);
  operation_end(operation, error ? OPERATION(FAILED) : OPERATION(SUCCEEDED), error, round->now_ms);
}

static void advance(const struct operation_round *round) {
  struct err err;
  if (round->operation->irreversible)
    await_start(round);
  else if (!round->keyring->rotating && prepare(round, &err) < 0)
    operation_fail(round->operation, "%s. Code and data are unchanged", err.msg);
}

static void cancel(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  const Model__DataRollbackWork *work = operation->data_rollback;
  if (operation->irreversible) {
    await_start(round);
    return;
  }

  struct volume_edit edit = volume_edit_begin(round->writer, round->txn, operation->by);
  volume_rollback_abort(&edit, operation_project(operation), operation->id, operation->error ? operation->error : "the rollback was cancelled");
  volume_edit_end(&edit);

  AUTO(workloads_fini) struct workloads all = workloads_of_project(round->cache, operation_project(operation));
  for (size_t i = 0; work->stopped && i < work->n_members; i++) {
    const struct workload *workload = workloads_find(&all, work->members[i]->name);
    if (workload && !work->members[i]->stopped)
      workload_set_stopped(workload, false, round->now_ms, round->txn);
  }
  operation_end_cleanup(operation, round->now_ms);
}

const struct operation_kind data_rollback_kind = {.name = OPERATION_DATA_ROLLBACK, .advance = advance, .cancel = cancel};
