/* rehearsal: rehearsals/rehearsal.h has the phases. */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/controllers/operations/database_phases.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/rehearsals/image_rehearsal.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/dependencies/service_startup.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SANDBOX(phase) MODEL__SANDBOX_PHASE__SANDBOX_##phase
#define LOG_LINES 30u
#define LOG_BYTES 4096u
#define CLEANUP_WAIT_MS 30000 /* the removal continues without the operation */
#define RUN_LOG_WAIT_MS 5000
#define NODE_WAIT_MS 300000 /* counts from the start of the phase */

struct attempt { /* the current sandbox */
  const struct operation_round *round;
  Model__Operation *operation;
  const Model__Project *project;
  const Model__Sandbox *sandbox;
};

static void enter(const struct operation_round *round, const char *phase) {
  operation_set_phase(round->operation, phase, round->now_ms);
}

static Model__RehearsedService *report_of(const struct attempt *a, size_t index) {
  Model__RehearsedService *report = rehearsal_find_service(a->operation->rehearsal, a->sandbox->origin, a->sandbox->services[index]->name);
  assert(report);
  return report;
}

static Model__OperationStep *step_of(const struct attempt *a, const char *kind, const Model__RehearsedService *report) {
  char id[SERVICE_ID_MAX];
  return operation_add_step(a->operation, kind, service_id(id, report->project, report->name));
}

static void store_log(const struct attempt *a, char **field, const void *text, size_t len) {
  free(*field);
  *field = redacted_tail(a->round->cache, a->round->keyring, a->sandbox->origin, (ProtobufCBinaryData){len, PB_BORROW(text)}, LOG_BYTES);
}

/* A service that lacks something in the sandbox may work in production. */
static void reject(const struct attempt *a, Model__OperationStep *step, bool blames_change, const char *error) {
  const char *limitation = blames_change ? a->sandbox->limitation : NULL;
  AUTO_FREE char *reason = limitation ? xasprintf("in the sandbox, %s, and %s", limitation, error) : xstrdup(error);
  AUTO_FREE char *located = xasprintf("project %s: %s", a->sandbox->origin, reason);

  rehearsal_reject(a->operation, blames_change && !limitation ? REHEARSAL(FAILED) : REHEARSAL(INCONCLUSIVE),
                   a->operation->n_projects > 1 ? located : reason);
  operation_set_step(step, OPERATION(FAILED), "failed");
  enter(a->round, REHEARSAL_PHASE_LOGS);
}

/* ---- start ---- */

static void reject_failed_sandbox(const struct attempt *a) {
  size_t failed = a->sandbox->ready < a->sandbox->n_services ? a->sandbox->ready : a->sandbox->n_services - 1;
  bool change_has_run = false;
  for (size_t i = 0; i <= failed; i++)
    change_has_run |= a->sandbox->services[i]->changed;

  Model__OperationStep *step = operation_add_step(a->operation, REHEARSAL_STEP_COPY, a->sandbox->origin);
  if (step->state == OPERATION(SUCCEEDED))
    step = step_of(a, REHEARSAL_STEP_START, report_of(a, failed));
  reject(a, step, a->sandbox->failed_service && change_has_run, PB_STR(a->sandbox->error));
}

static void report_start(const struct attempt *a, size_t index) {
  const Model__RehearsedService *report = report_of(a, index);
  const Model__JobRun *run = api_last_run(a->round->cache, a->project->name, report->name, false);
  Model__OperationStep *step = step_of(a, REHEARSAL_STEP_START, report);

  if (index < a->sandbox->ready)
    operation_set_step(step, OPERATION(SUCCEEDED), "%s", report->job ? "succeeded" : "ready");
  else if (run && run->state != MODEL__RUN_STATE__RUN_SUCCEEDED && !report->job)
    operation_set_step(step, OPERATION(RUNNING), "running the release command");
  else
    operation_set_step(step, OPERATION(RUNNING), "%s", run && !report->job ? "waiting for readiness" : "starting");
}

static void follow_start(const struct attempt *a) {
  const Model__Sandbox *sandbox = a->sandbox;
  Model__OperationStep *copy = operation_add_step(a->operation, REHEARSAL_STEP_COPY, sandbox->origin);
  if (sandbox->waiting) {
    operation_set_step(copy, OPERATION(RUNNING), "queued: %s", sandbox->waiting);
    return;
  }
  if (sandbox->phase == SANDBOX(QUEUED) || sandbox->phase == SANDBOX(COPYING)) {
    operation_set_step(copy, OPERATION(RUNNING), "taking a snapshot");
    return;
  }

  operation_set_step(copy, OPERATION(SUCCEEDED), "%s", sandbox->data_ms ? "done" : "the services have no data");
  for (size_t i = 0; i <= sandbox->ready && i < sandbox->n_services; i++)
    report_start(a, i);
  if (sandbox->phase == SANDBOX(RUNNING))
    enter(a->round, REHEARSAL_PHASE_CHECK);
}

/* ---- check ---- */

static const Model__Instance *service_instance(const struct attempt *a, const char *name) {
  struct api_records all = api_records_of(a->round->cache, API_INSTANCES, a->project->name, name);

  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (!instance->job && *PB_STR(instance->node))
      return instance;
  return NULL;
}

/* Returns why a container of the instance was restarted, or NULL. The caller frees it. */
static char *restart_cause(const Model__InstanceStatus *status) {
  if (status->completed && status->restarts)
    return xstrdup("it completed only on a later attempt");
  if (!status->completed && status->ended_ms)
    return xstrdup(PB_STR(status->ended_by));

  for (size_t i = 0; i < status->n_containers; i++) {
    const Model__ContainerStatus *sidecar = status->containers[i];
    if (sidecar->restarts && *PB_STR(sidecar->ended_by))
      return xasprintf("sidecar %s: %s", PB_STR(sidecar->name), sidecar->ended_by);
  }
  return NULL;
}

/* Returns whether the service has been ready for as long as a rollout requires. *ret is NULL if it has completed. */
static bool has_settled(const struct attempt *a, Model__RehearsedService *report, const Model__Instance **ret) {
  const struct api_cache *cache = a->round->cache;
  const Model__Service *service = api_cache_service(cache, a->project->name, report->name, NULL);
  if (!api_service_spec(cache, service)) {
    reject(a, step_of(a, REHEARSAL_STEP_START, report), false, "a sandbox service was removed");
    return false;
  }

  const struct startup_times times = {.started_ms = a->operation->phase_ms, .now_ms = a->round->now_ms, .monotonic_ms = a->round->monotonic_ms};
  struct startup startup = service_startup(cache, service, times);
  if (startup.result == STARTUP_PENDING)
    return false;
  if (startup.result != STARTUP_READY) {
    AUTO_FREE char *message = xasprintf("%s %s", report->name, startup.reason);
    AUTO_FREE char *error = task_quote(a->round->tasks, report->project, message, startup.output);
    reject(a, step_of(a, REHEARSAL_STEP_START, report), startup_blames_data(&startup), error);
    return false;
  }

  const Model__Instance *instance = startup.instance ? startup.instance : service_instance(a, report->name);
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
  AUTO_FREE char *cause = status ? restart_cause(status) : NULL;
  if (cause && report->changed) { /* its second start may have skipped a half-finished migration */
    AUTO_FREE char *message = xasprintf("%s exited and was restarted (%s)", report->name, cause);
    AUTO_FREE char *error = with_quoted_output(cache, a->round->keyring, report->project, message, status->last_lines);
    reject(a, step_of(a, REHEARSAL_STEP_START, report), !status->oom_killed, error);
    return false;
  }
  if (cause)
    rehearsal_add_note(a->operation, "%s/%s was restarted in the sandbox (%s)", report->project, report->name, cause);

  int64_t min_ready_ms = (int64_t)api_service_spec(cache, service)->deploy->min_ready_ms;
  *ret = startup.instance;
  return !startup.instance || times.monotonic_ms - api_cache_observation(cache, startup.instance).monotonic_ms >= min_ready_ms;
}

/* Without its agent or Docker, a node's last reported status says nothing about the container. */
static bool is_observable(const struct attempt *a, size_t index) {
  const char *node = sandbox_node_of(a->sandbox, a->sandbox->services[index]);
  if (node_can_work(a->round->cache, node))
    return true;

  if (a->round->now_ms - a->operation->phase_ms > NODE_WAIT_MS) {
    AUTO_FREE char *error = xasprintf("the agent or Docker is not responding on node %s: check `orcactl nodes`, then retry", node);
    reject(a, step_of(a, REHEARSAL_STEP_START, report_of(a, index)), false, error);
  }
  return false;
}

/* instances: receives the running instance of each service; may be NULL. */
static bool all_have_settled(const struct attempt *a, const Model__Instance **instances) {
  for (size_t i = 0; i < a->sandbox->n_services; i++) {
    const Model__Instance *instance = NULL;
    if (report_of(a, i)->job)
      continue;

    if (!is_observable(a, i) || !has_settled(a, report_of(a, i), &instance))
      return false;
    if (instances)
      instances[i] = instance;
  }
  return true;
}

static void run_smoke_test(const struct attempt *a, Model__RehearsedService *report, const Model__ServiceSpec *spec,
                           const Model__Instance *instance) {
  Model__OperationStep *step = step_of(a, REHEARSAL_STEP_SMOKE_TEST, report);
  AUTO_FREE char *what = xasprintf("the smoke test of %s failed", report->name);
  if (!instance) {
    reject(a, step, true, "a service exited before its smoke test");
    return;
  }

  AUTO_PB Model__ServiceSpec *literal = allocated(spec_unescaped_copy(spec));
  const struct instance_command command = {.instance = instance,
                                           .argv = literal->deploy->smoke_test,
                                           .argc = literal->deploy->n_smoke_test,
                                           .timeout_ms = startup_timeout_ms(spec),
                                           .once = true};
  struct task_result task = task_command(a->round->tasks, a->operation, &command, what, false);
  if (task.state == TASK_PENDING) {
    operation_set_step(step, OPERATION(RUNNING), "running");
    return;
  }

  store_log(a, &report->smoke_test_log, task.log, strlen(task.log));
  if (task.state != TASK_SUCCEEDED) {
    AUTO_FREE char *interruption = xasprintf("the smoke test of %s did not finish: %s", report->name, task.error);
    reject(a, step, task.state == TASK_FAILED, task.state == TASK_FAILED ? task.error : interruption);
    return;
  }

  PB_SET(report, smoke_tested, true);
  operation_set_step(step, OPERATION(SUCCEEDED), "passed");
}

static void check(const struct attempt *a) {
  const Model__Instance *instances[SANDBOX_SERVICES_MAX] = {0};
  assert(a->sandbox->n_services <= SANDBOX_SERVICES_MAX);

  if (!all_have_settled(a, instances))
    return;

  for (size_t i = 0; i < a->sandbox->n_services; i++) {
    Model__RehearsedService *report = report_of(a, i);
    const Model__ServiceSpec *spec = sandbox_spec_of(a->round->cache, a->project->name, report->name);
    if (!report->job && spec->deploy->n_smoke_test && !report->smoke_tested) {
      run_smoke_test(a, report, spec, instances[i]);
      return;
    }
  }
  enter(a->round, REHEARSAL_PHASE_LOGS);
}

/* ---- logs ---- */

static char *unreachable_reason(const Model__RehearsedService *report, const Model__Instance *instance, const char *error) {
  return xasprintf("%s/%s became unreachable in the sandbox on %s (%s): check `orcactl nodes`, then retry", report->project, report->name,
                   instance->node, error);
}

/* A node that fails with a dependency also makes the change fail, often before the cluster detects it. Returns false while it waits for the node. */
static bool confirm_failure(const struct attempt *a, const Model__RehearsedService *dependency) {
  const Model__Instance *instance = service_instance(a, dependency->name);
  if (!instance || a->operation->rehearsal->result != REHEARSAL(FAILED))
    return true;

  struct task_result probe = task_log(a->round->tasks, a->operation, instance, LOG_LINES);
  if (probe.state == TASK_FAILED) {
    AUTO_FREE char *reason = unreachable_reason(dependency, instance, probe.error);
    rehearsal_reject(a->operation, REHEARSAL(INCONCLUSIVE), reason);
  }
  return probe.state != TASK_PENDING;
}

/* Returns false while it waits for a log. */
static bool complete_report(const struct attempt *a, Model__RehearsedService *report) {
  const struct api_cache *cache = a->round->cache;
  const Model__JobRun *run = api_last_run(cache, a->project->name, report->name, true);
  if (run && !api_run_is_final(cache, run) && a->round->now_ms - a->operation->phase_ms < RUN_LOG_WAIT_MS)
    return false;

  Model__OperationState state = step_of(a, REHEARSAL_STEP_START, report)->state;
  if (!report->changed && state == OPERATION(SUCCEEDED) && !confirm_failure(a, report))
    return false;

  const Model__Instance *instance = report->changed || state == OPERATION(FAILED) ? service_instance(a, report->name) : NULL;
  struct task_result log =
      instance ? task_log(a->round->tasks, a->operation, instance, LOG_LINES) : (struct task_result){.state = TASK_SUCCEEDED, .log = ""};
  if (log.state == TASK_PENDING)
    return false;
  if (log.state == TASK_FAILED)
    rehearsal_add_note(a->operation, "the log of %s/%s is unavailable: %s", report->project, report->name, log.error);
  if (log.state == TASK_FAILED && !report->job && !a->operation->rehearsal->has_result) { /* the cluster may not have detected a failed agent yet */
    AUTO_FREE char *reason = unreachable_reason(report, instance, log.error);
    rehearsal_reject(a->operation, REHEARSAL(INCONCLUSIVE), reason);
  }

  store_log(a, &report->log, log.log, strlen(log.log));
  PB_SET(report, ready, state == OPERATION(SUCCEEDED));
  if (run && (run->started_ms || run->has_exit_code)) {
    store_log(a, &report->migration_log, run->last_lines.data, run->last_lines.len);
    PB_SET(report, migration_ms, run->started_ms && run->ended_ms > run->started_ms ? (uint64_t)(run->ended_ms - run->started_ms) : 0);
  }

  const Model__RevisionStatus *resolved = api_cache_revision_status(cache, a->project->name, report->name, SANDBOX_REVISION);
  if (resolved) {
    Model__RevisionStatus images = *resolved; /* shares its parts */
    images.has_last_lines = images.has_rollout_requests = images.has_rollout_failed = false;
    report->images = api_copy_or_new(&images, &model__revision_status__descriptor);
  }
  return true;
}

static void collect_logs(const struct attempt *a) {
  for (size_t i = 0; i < a->sandbox->n_services; i++)
    if (!report_of(a, i)->log && !complete_report(a, report_of(a, i)))
      return;

  Model__RehearsalWork *work = a->operation->rehearsal;
  if (!work->has_result && !all_have_settled(a, NULL)) /* a container may have ended since the check */
    return;

  struct err err; /* a write can fail before the node has reported the full disk */
  if (work->result == REHEARSAL(FAILED) && sandbox_check_not_stopped(a->round->cache, a->project->name, &err) < 0)
    rehearsal_reject(a->operation, REHEARSAL(INCONCLUSIVE), err.msg);

  if (!work->data_ms && a->sandbox->data_ms)
    PB_SET(work, data_ms, a->sandbox->data_ms);
  if (!work->has_result && a->sandbox->limitation)
    rehearsal_add_note(a->operation, "in the sandbox, %s", a->sandbox->limitation);
  if (!work->has_result)
    PB_SET(work, finished, work->finished + 1);

  sandbox_release(a->round->cache, a->project, a->round->txn);
  enter(a->round, work->has_result || work->finished == work->n_sandboxes ? OPERATION_PHASE_CLEANUP : REHEARSAL_PHASE_START);
}

/* ---- the end ---- */

static void cancel_open_steps(Model__Operation *operation) {
  for (size_t i = 0; i < operation->n_steps; i++)
    if (operation->steps[i]->state == OPERATION(RUNNING))
      PB_SET(operation->steps[i], state, OPERATION(CANCELLED));
}

static void end_rejected(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  AUTO_FREE char *error = xstrdup(PB_STR(operation->error));
  cancel_open_steps(operation);
  operation_end(operation, OPERATION(FAILED), error, round->now_ms);

  /* A push reports the failure itself. */
  if (operation->rehearsal->update)
    writer_service_event(round->writer, round->txn, NULL, "rehearsal.failed", operation_project(operation), operation->rehearsal->update->service,
                         "%s; see `orcactl operations follow %s`", error, operation->id);
}

static void end_inconclusive(const struct operation_round *round, const char *reason) {
  if (!round->operation->rehearsal->has_result)
    rehearsal_reject(round->operation, REHEARSAL(INCONCLUSIVE), reason);
  end_rejected(round);
}

/* The deploy needs the memory that the sandbox has used. */
static bool awaits_removal(const struct operation_round *round) {
  const Model__RehearsalWork *work = round->operation->rehearsal;

  for (size_t i = 0; i < work->n_sandboxes; i++)
    if (api_records_of_project(round->cache, API_INSTANCES, work->sandboxes[i]).count)
      return round->now_ms - round->operation->phase_ms < CLEANUP_WAIT_MS;
  return false;
}

/* The commit may have been reverted without a webhook. If the branch has moved, the build of its new head decides, because `watch` may skip it. */
static bool confirm_branch_head(const struct operation_round *round) {
  const Model__Build *build = image_rehearsal_last_build(round->cache, round->operation);
  const Model__ServiceSpec *spec = build ? api_deployed_spec(round->cache, build->project, build->service) : NULL;
  if (!spec || !spec->build || !*PB_STR(spec->build->repo))
    return true;

  const Model__Build *newest = api_build_get(round->cache, build->project, build->service, 0, NULL);
  struct task_result head = task_branch_head(round->tasks, round->operation, spec, newest->number);
  if (head.state == TASK_PENDING)
    return false;
  if (head.state != TASK_SUCCEEDED) {
    AUTO_FREE char *reason =
        xasprintf("the branch could not be checked for a newer commit: %s; run `orcactl build %s` to retry", head.error, round->operation->subject);
    end_inconclusive(round, reason);
    return false;
  }
  if (strcmp(head.output, PB_STR(build->commit)) == 0)
    return true;

  struct err err;
  if (!build_request(round->writer, build->project, build->service, GIT_ACTOR, round->txn, &err)) {
    AUTO_FREE char *reason = xasprintf(PUSH_SUPERSEDED ", and %s", err.msg);
    operation_end(round->operation, OPERATION(CANCELLED), reason, round->now_ms);
  }
  return false;
}

static void finish(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  Model__RehearsalWork *work = operation->rehearsal;
  if (work->has_result) {
    end_rejected(round);
    return;
  }

  assert(work->n_sandboxes && work->finished == work->n_sandboxes);
  if (awaits_removal(round) || image_rehearsal_awaits_build(round->cache, operation, round->now_ms))
    return;
  if (work->update && !image_rehearsal_is_current(round->cache, round->keyring, operation)) {
    enter(round, REHEARSAL_PHASE_PLAN);
    return;
  }
  if (work->update && !confirm_branch_head(round))
    return;

  struct err err;
  if (work->update && image_rehearsal_deploy(round->writer, operation, round->txn, &err) < 0) {
    end_inconclusive(round, err.msg);
    return;
  }

  PB_SET(work, result, REHEARSAL(PASSED));
  operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
}

/* ---- a round ---- */

/* The deploy of an earlier rehearsal would outdate this one. */
static void plan(const struct operation_round *round) {
  if (image_rehearsal_awaits_build(round->cache, round->operation, round->now_ms))
    return;

  struct api_records all = api_records(round->cache, API_OPERATIONS);
  for (const Model__Operation *other; (other = api_next(&all));) {
    bool is_earlier = other->rehearsal && other->state == OPERATION(RUNNING) && other->created_revision < round->operation->created_revision;
    if (!is_earlier || image_rehearsal_awaits_build(round->cache, other, round->now_ms))
      continue;
    if (names_contain(other->projects, other->n_projects, operation_project(round->operation)))
      return;
  }

  struct err err;
  if (image_rehearsal_plan(round->writer, round->keyring, round->operation, round->txn, &err) < 0)
    end_inconclusive(round, err.msg);
  else
    enter(round, REHEARSAL_PHASE_START);
}

static void follow_sandbox(const struct operation_round *round) {
  const Model__RehearsalWork *work = round->operation->rehearsal;
  assert(work->finished < work->n_sandboxes);

  const Model__Project *project = sandbox_get(round->cache, work->sandboxes[work->finished]);
  if (!project || project->sandbox->phase == SANDBOX(REMOVING)) {
    end_inconclusive(round, "the sandbox was removed");
    return;
  }

  const struct attempt attempt = {round, round->operation, project, project->sandbox};
  if (project->sandbox->phase == SANDBOX(FAILED) && !work->has_result)
    reject_failed_sandbox(&attempt);
  else if (phase_is(round, REHEARSAL_PHASE_LOGS))
    collect_logs(&attempt);
  else if (phase_is(round, REHEARSAL_PHASE_START))
    follow_start(&attempt);
  else
    check(&attempt);
}

static void advance(const struct operation_round *round) {
  const char *obsolete = round->operation->rehearsal->update ? image_rehearsal_why_obsolete(round->cache, round->operation) : NULL;
  if (obsolete) {
    cancel_open_steps(round->operation);
    operation_end(round->operation, OPERATION(CANCELLED), obsolete, round->now_ms);
    return;
  }

  if (phase_is(round, REHEARSAL_PHASE_PLAN))
    plan(round);
  else if (phase_is(round, OPERATION_PHASE_CLEANUP))
    finish(round);
  else
    follow_sandbox(round);
}

/* Sandboxes are removed when their operation has ended. */
static void cancel(const struct operation_round *round) {
  cancel_open_steps(round->operation);
  operation_end_cleanup(round->operation, round->now_ms);
}

const struct operation_kind rehearsal_kind = {.name = OPERATION_REHEARSAL, .advance = advance, .cancel = cancel};
