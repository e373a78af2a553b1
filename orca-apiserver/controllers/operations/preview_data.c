/* preview-data: masking/masking.h has the phases. Whatever could have lost a masking command's changes fails the operation. */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/connection.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/controllers/operations/database_phases.h"
#include "orca-apiserver/masking/hand_over.h"
#include "orca-apiserver/masking/mask_container.h"
#include "orca-apiserver/masking/masking.h"
#include "orca-apiserver/masking/masking_plan.h"
#include "orca-apiserver/masking/preview_passwords.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/operations/preview_remains.h"

#define SANDBOX(phase) MODEL__SANDBOX_PHASE__SANDBOX_##phase
#define SANITIZE_TIMEOUT_MS (INT64_C(6) * 3600 * 1000)
#define CLEANUP_WAIT_MS 120000  /* the removal continues without the operation */
#define START_TIMEOUT_MS 300000 /* of a one-off container */
#define OUTPUT_BYTES 4096u
#define TRY_AGAIN "remove the preview and create it again"

struct masking {
  const struct operation_round *round;
  const struct api_cache *cache;
  Model__Operation *operation;
  Model__MaskingWork *work;
  const Model__Project *project; /* of the sandbox */
  const Model__Preview *preview;
};

static void enter(const struct masking *m, const char *phase) {
  operation_set_phase(m->operation, phase, m->round->now_ms);
}

/* Output may quote unmasked data, so it must never become part of an error, a step or an event. */
static void fail_step(const struct masking *m, Model__OperationStep *step, const char *error, const char *output) {
  const ProtobufCBinaryData text = {strlen(output), PB_BORROW(output)};
  AUTO_FREE char *tail = redacted_tail(m->cache, m->round->keyring, m->preview->from, text, OUTPUT_BYTES);

  api_set_text(&m->work->output, tail);
  operation_set_step(step, OPERATION(FAILED), "failed");
  operation_fail(m->operation, "%s", error);
}

/* Returns the first unfinished step of the current phase, or NULL. */
static Model__OperationStep *current_step(const struct masking *m) {
  for (size_t i = 0; i < m->operation->n_steps; i++) {
    Model__OperationStep *step = m->operation->steps[i];
    if (phase_is(m->round, step->kind) && step->state != OPERATION(SUCCEEDED))
      return step;
  }
  return NULL;
}

/* ---- containers and nodes ---- */

static const Model__Instance *running_instance(const struct masking *m, const char *service) {
  struct api_records all = api_records_of(m->cache, API_INSTANCES, m->project->name, service);

  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(m->cache, instance);
    if (!instance->loading && status && status->phase == MODEL__PHASE__PHASE_RUNNING)
      return instance;
  }
  return NULL;
}

static bool is_database(const struct masking *m, const Model__MaskedService *service) {
  return operation_find_step(m->operation, MASKING_SANITIZE, service->name) != NULL;
}

static bool stops_before_masking(const struct masking *m, const Model__MaskedService *service) {
  return operation_find_step(m->operation, MASKING_STOP, service->name) != NULL;
}

static void record_container(const struct masking *m, Model__MaskedService *service) {
  const Model__Instance *instance = running_instance(m, service->name);
  if (!instance)
    return;

  const Model__InstanceStatus *status = api_cache_instance_status(m->cache, instance);
  api_set_text(&service->container_id, status->container_id);
  PB_SET(service, started_ms, status->started_ms);
  PB_SET(service, restarts, status->restarts);
}

static bool has_same_container(const struct masking *m, const Model__MaskedService *service) {
  const Model__Service *record = api_cache_service(m->cache, m->project->name, service->name, NULL);
  const Model__Instance *instance = running_instance(m, service->name);
  if (!instance)
    return record && record->stopped && !phase_is(m->round, MASKING_STOP) && !phase_is(m->round, MASKING_MASK);

  const Model__InstanceStatus *status = api_cache_instance_status(m->cache, instance);
  return strcmp(PB_STR(status->container_id), PB_STR(service->container_id)) == 0 && status->started_ms == service->started_ms &&
         status->restarts == service->restarts;
}

/* Returns a text that changes when the volume gets another copy or its node reboots, or NULL if the volume is unavailable. The caller frees it. */
static char *volume_identity(const struct masking *m, const char *name) {
  const Model__VolumeRecord *record = hand_over_volume(m->cache, m->project->name, name);
  const Model__NodeStatus *node = record ? api_cache_node_status(m->cache, volume_home(record)) : NULL;
  return node ? xasprintf("%s %s", volume_current(record)->name, PB_STR(node->boot)) : NULL;
}

static void record_volume(const struct masking *m, const char *name) {
  Model__OperationStep *step = operation_add_step(m->operation, MASKING_SCRUB, name);
  char *identity = volume_identity(m, name);
  assert(!step->n_items);
  if (!identity)
    return;

  step->items = xreallocarray(step->items, 1, sizeof *step->items);
  step->items[step->n_items++] = identity;
}

static int check_uninterrupted(const struct masking *m, struct err *err) {
  if (m->round->took_over && !phase_is(m->round, MASKING_SCRUB))
    return err_set(err, ERR_UNAVAILABLE, "the leading master changed or restarted");

  for (size_t i = 0; i < m->work->n_services; i++) {
    const Model__MaskedService *service = m->work->services[i];
    if ((service->n_mask || is_database(m, service)) && !stops_before_masking(m, service) && !has_same_container(m, service))
      return err_set(err, ERR_UNAVAILABLE, "the container of %s exited or restarted", service->name);
  }

  for (size_t i = 0; i < m->work->n_volumes; i++) {
    const Model__OperationStep *step = operation_add_step(m->operation, MASKING_SCRUB, m->work->volumes[i]);
    AUTO_FREE char *identity = volume_identity(m, step->subject);
    if (!identity || !names_contain(step->items, step->n_items, identity))
      return err_set(err, ERR_UNAVAILABLE, "volume %s was lost, or its node rebooted", step->subject);
  }
  return 0;
}

/* Stops a service in the sandbox. Returns whether its containers have been removed. */
static bool stop_service(const struct masking *m, const char *name) {
  uint64_t mod;
  const Model__Service *service = api_cache_service(m->cache, m->project->name, name, &mod);
  if (!service)
    return true;
  if (service->stopped)
    return !api_records_of(m->cache, API_INSTANCES, service->project, service->name).count;

  Model__Service stopped = *service;
  PB_SET(&stopped, stopped, true);
  PB_SET(&stopped, updated_ms, m->round->now_ms);
  api_put_service(m->round->txn, mod, &stopped);
  return false;
}

static bool stop_services(const struct masking *m, bool with_databases) {
  bool gone = true;

  for (size_t i = 0; i < m->work->n_services; i++)
    if (with_databases || !is_database(m, m->work->services[i]))
      gone &= stop_service(m, m->work->services[i]->name);
  return gone;
}

/* ---- commands ---- */

static void run_command(const struct masking *m, Model__OperationStep *step, struct instance_command *command, const char *what) {
  command->instance = running_instance(m, step->subject);
  command->once = true;
  if (!command->instance) {
    operation_fail(m->operation, "%s was stopped in the sandbox: " TRY_AGAIN, step->subject);
    return;
  }

  struct task_result task = task_command(m->round->tasks, m->operation, command, what, false);
  AUTO_FREE char *error = xasprintf("%s %s", what, task.state == TASK_INTERRUPTED ? "was interrupted: " TRY_AGAIN : "failed");
  if (task.state == TASK_PENDING)
    operation_set_step(step, OPERATION(RUNNING), "running %s", what);
  else if (task.state == TASK_SUCCEEDED)
    operation_set_step(step, OPERATION(SUCCEEDED), "done");
  else if (*task.log)
    fail_step(m, step, error, task.log);
  else
    fail_step(m, step, error, strcmp(task.error, what) == 0 ? "" : task.error);
}

static void mask_in_server(const struct masking *m, Model__OperationStep *step, const Model__MaskedService *service, const char *what) {
  char **argv = xcalloc(service->n_mask + 1, sizeof *argv);
  for (size_t i = 0; i < service->n_mask; i++) {
    argv[i] = xstrdup(service->mask[i]);
    spec_unescape_text(argv[i]);
  }

  run_command(m, step, &(struct instance_command){.argv = argv, .argc = service->n_mask, .timeout_ms = (int64_t)service->timeout_ms}, what);
  free_strings(argv, service->n_mask);
}

static void mask_in_container(const struct masking *m, Model__OperationStep *step, size_t index, const char *what) {
  const struct mask_container container = {m->cache, m->operation, index};
  struct err err;
  if (!step->has_started_ms) {
    PB_SET(step, started_ms, m->round->now_ms);
    operation_set_step(step, OPERATION(RUNNING), "running %s", what);

    AUTO_FREE char *error = xasprintf("%s could not be started", what);
    if (mask_container_start(&container, m->round->now_ms, m->round->txn, &err) < 0)
      fail_step(m, step, error, err.msg);
    return;
  }

  const Model__JobRun *run = mask_container_run(&container);
  if (run && run->state == MODEL__RUN_STATE__RUN_SUCCEEDED) {
    operation_set_step(step, OPERATION(SUCCEEDED), "done");
    return;
  }

  bool is_pending = !run || run->state == MODEL__RUN_STATE__RUN_PENDING;
  bool has_failed = is_pending ? m->round->now_ms - step->started_ms > START_TIMEOUT_MS : api_run_is_final(m->cache, run);
  if (!has_failed)
    return;

  /* The reason may quote Docker, and so the data. */
  AUTO_FREE char *error = xasprintf("%s %s", what, is_pending ? "could not be started" : "failed");
  AUTO_FREE char *output = run ? xasprintf("%.*s\n%s", (int)run->last_lines.len, PB_STR((char *)run->last_lines.data), PB_STR(run->reason)) : NULL;
  fail_step(m, step, error, PB_STR(output));
}

/* A database without a readiness probe counts as ready during its crash recovery. The step's items are the databases that have responded. */
static bool await_databases(const struct masking *m, Model__OperationStep *step) {
  for (size_t i = 0; i < m->work->n_services; i++) {
    const Model__MaskedService *service = m->work->services[i];
    const Model__ServiceSpec *spec = sandbox_spec_of(m->cache, m->project->name, service->name);
    const Model__Instance *instance = running_instance(m, service->name);
    if (!spec || !instance || !connection_engine(spec) || !is_database(m, service) || names_contain(step->items, step->n_items, service->name))
      continue;

    AUTO(engine_command_fini) struct engine_command script = engine_command(connection_engine(spec), ENGINE_AWAIT, NULL, 0);
    AUTO_FREE char *error = xasprintf("%s does not accept connections on the restored data", service->name);
    const struct instance_command command = {.instance = instance, .argv = script.argv, .argc = script.argc, .timeout_ms = SANITIZE_TIMEOUT_MS};
    struct task_result task = task_command(m->round->tasks, m->operation, &command, error, false);

    if (task.state == TASK_FAILED)
      fail_step(m, step, error, task.log);
    if (task.state == TASK_SUCCEEDED) {
      step->items = xreallocarray(step->items, step->n_items + 1, sizeof *step->items);
      step->items[step->n_items++] = xstrdup(service->name);
    }
    return false;
  }
  return true;
}

/* ---- phases ---- */

static void restore(const struct masking *m) {
  const Model__Sandbox *sandbox = m->project->sandbox;
  Model__OperationStep *step = operation_add_step(m->operation, MASKING_RESTORE, m->preview->from);

  if (sandbox->waiting)
    operation_set_step(step, OPERATION(RUNNING), "queued: %s", sandbox->waiting);
  else
    operation_set_step(step, OPERATION(RUNNING), "restoring the data in a sandbox");
  if (sandbox->phase != SANDBOX(RUNNING) || !m->preview->has_secrets || !await_databases(m, step))
    return;

  for (size_t i = 0; i < m->work->n_services; i++)
    record_container(m, m->work->services[i]);
  for (size_t i = 0; i < m->work->n_volumes; i++)
    record_volume(m, m->work->volumes[i]);

  operation_set_step(step, OPERATION(SUCCEEDED), "done");
  enter(m, MASKING_STOP);
}

static void stop_applications(const struct masking *m) {
  for (size_t i = 0; i < m->work->n_services; i++) {
    Model__OperationStep *step = operation_find_step(m->operation, MASKING_STOP, m->work->services[i]->name);
    if (step && stop_service(m, step->subject))
      operation_set_step(step, OPERATION(SUCCEEDED), "done");
    else if (step)
      operation_set_step(step, OPERATION(RUNNING), "stopping the application");
  }

  if (!current_step(m))
    enter(m, MASKING_MASK);
}

static void mask(const struct masking *m) {
  for (size_t i = 0; i < m->work->n_services; i++) {
    const Model__MaskedService *service = m->work->services[i];
    Model__OperationStep *step = operation_find_step(m->operation, MASKING_MASK, service->name);
    if (!step || step->state == OPERATION(SUCCEEDED))
      continue;

    AUTO_FREE char *what = xasprintf("the masking command of %s", service->name);
    if (stops_before_masking(m, service))
      mask_in_container(m, step, i, what);
    else
      mask_in_server(m, step, service, what);
    return;
  }
  enter(m, MASKING_SANITIZE);
}

static void sanitize(const struct masking *m) {
  Model__OperationStep *step = current_step(m);
  if (!step) {
    enter(m, MASKING_SCRUB);
    return;
  }
  if (!stop_services(m, false))
    return;

  const Model__ServiceSpec *spec = sandbox_spec_of(m->cache, m->project->name, step->subject);
  const Model__Volume *data = spec ? masking_database_volume(spec) : NULL;
  if (!data) {
    operation_fail(m->operation, "%s has no data volume in the sandbox: set `engine` in [service.backup]", step->subject);
    return;
  }

  struct err err;
  AUTO(preview_passwords_fini) struct preview_passwords passwords = {0};
  if (preview_passwords_collect(m->cache, m->round->keyring, m->preview, spec->name, &passwords, &err) < 0) {
    fail_step(m, step, err.msg, "");
    return;
  }

  const char *mount = data->target;
  AUTO(engine_command_fini) struct engine_command script = engine_command(connection_engine(spec), ENGINE_SANITIZE, &mount, 1);
  AUTO_FREE char *what = xasprintf("the cleanup of database %s", spec->name);
  struct instance_command command = {
      .argv = script.argv, .argc = script.argc, .env = passwords.env, .env_count = passwords.count, .timeout_ms = SANITIZE_TIMEOUT_MS};
  run_command(m, step, &command, what);
}

/* An agent repeats the scrub after its restart, so all results are read again in each round. */
static bool scrub_volumes(const struct masking *m) {
  struct volume_edit edit = volume_edit_begin(m->round->writer, m->round->txn, PB_STR(m->operation->by));
  bool done = true;

  for (size_t i = 0; i < m->work->n_volumes && !m->operation->failing; i++) {
    Model__OperationStep *step = operation_add_step(m->operation, MASKING_SCRUB, m->work->volumes[i]);
    AUTO_FREE char *error = xasprintf("the cleanup of volume %s failed", step->subject);
    struct err err;

    int rc = hand_over_prepare(&edit, hand_over_volume(m->cache, m->project->name, step->subject), &err);
    if (rc < 0)
      fail_step(m, step, error, err.msg);
    else if (rc == 0)
      operation_set_step(step, OPERATION(RUNNING), "erasing deleted data from the volumes");
    else
      operation_set_step(step, OPERATION(SUCCEEDED), "done");
    done &= rc > 0;
  }

  bool has_changed = volume_edit_end(&edit);
  return done && !has_changed;
}

static void scrub(const struct masking *m) {
  if (!stop_services(m, true) || !scrub_volumes(m))
    return;
  assert(operation_count_steps(m->operation, OPERATION(SUCCEEDED)) == m->operation->n_steps);

  struct err err;
  if (hand_over_commit(m->round->writer, m->project, m->preview, m->round->txn, &err) < 0)
    operation_fail(m->operation, "cannot give the volumes to the preview: %s", err.msg);
  else
    operation_end(m->operation, OPERATION(SUCCEEDED), NULL, m->round->now_ms);
}

/* ---- a round ---- */

static void report_failed_sandbox(const struct masking *m) {
  const Model__Sandbox *sandbox = m->project->sandbox;
  Model__OperationStep *step = current_step(m);
  AUTO_FREE char *output = xasprintf("%s%s%s", PB_STR(sandbox->error), sandbox->limitation ? "\nIn the sandbox, " : "", PB_STR(sandbox->limitation));
  AUTO_FREE char *error = sandbox->failed_service ? xasprintf("%s could not be restored and started for masking", sandbox->failed_service)
                                                  : xstrdup("the sandbox for masking the data failed");

  fail_step(m, step ? step : m->operation->steps[0], error, output);
}

static void advance_phase(const struct masking *m) {
  struct err err;

  if (!m->project || m->project->sandbox->phase == SANDBOX(REMOVING))
    operation_fail(m->operation, "the sandbox was removed: " TRY_AGAIN);
  else if (m->project->sandbox->phase == SANDBOX(FAILED))
    report_failed_sandbox(m);
  else if (phase_is(m->round, MASKING_RESTORE))
    restore(m);
  else if (check_uninterrupted(m, &err) < 0)
    operation_fail(m->operation, "masking was interrupted, because %s: " TRY_AGAIN, err.msg);
  else if (phase_is(m->round, MASKING_STOP))
    stop_applications(m);
  else if (phase_is(m->round, MASKING_MASK))
    mask(m);
  else if (phase_is(m->round, MASKING_SANITIZE))
    sanitize(m);
  else
    scrub(m);
}

static void advance(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  const Model__Project *sandbox = sandbox_get(round->cache, operation->masking->sandbox);
  struct err err;

  const Model__Preview *preview = masking_preview(round->cache, operation, round->now_ms, &err);
  if (preview)
    advance_phase(&(struct masking){round, round->cache, operation, operation->masking, sandbox, preview});
  else if (err.code == ERR_NOT_FOUND)
    operation_cancel(operation);
  else
    operation_fail(operation, "%s", err.msg);
}

static void cancel(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  if (!phase_is(round, OPERATION_PHASE_CLEANUP))
    operation_set_phase(operation, OPERATION_PHASE_CLEANUP, round->now_ms);

  const Model__Project *sandbox = sandbox_get(round->cache, operation->masking->sandbox);
  if (sandbox)
    sandbox_release(round->cache, sandbox, round->txn);

  const char *node = preview_remains_of_masking(round->cache, operation).unreachable_node;
  if (node)
    operation_set_step(operation_add_step(operation, OPERATION_PHASE_CLEANUP, node), OPERATION(FAILED),
                       "the node is unreachable, and deletes the unmasked data when it returns");
  if (node || !sandbox || round->now_ms - operation->phase_ms > CLEANUP_WAIT_MS)
    operation_end_cleanup(operation, round->now_ms);
}

const struct operation_kind preview_data_kind = {.name = OPERATION_PREVIEW_DATA, .advance = advance, .cancel = cancel};
