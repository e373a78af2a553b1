#include "orca-apiserver/controllers/operations/database_copy.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define ATTEMPTS_MAX 5u
#define PROGRESS_MS 2000 /* between two writes of the progress */

static const Model__Instance *instance_of(const struct operation_round *round, const char *id, uint64_t number) {
  AUTO_FREE char *project = database_project(id);
  return api_cache_instance(round->cache, project, id + strlen(project) + 1, number);
}

static const Model__Instance *locked_instance(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  return work->has_locked_instance ? instance_of(round, work->source, work->locked_instance) : NULL;
}

const Model__Instance *copy_target_instance(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  return work->has_target_instance ? instance_of(round, work->target, work->target_instance) : NULL;
}

bool copy_instance_runs(const struct operation_round *round, const Model__Instance *instance) {
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(round->cache, instance) : NULL;
  return status && status->phase == MODEL__PHASE__PHASE_RUNNING;
}

static uint64_t restarts_of(const struct operation_round *round, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(round->cache, instance);
  return status ? status->restarts : 0;
}

const Model__Instance *copy_await_primary(const struct operation_round *round, const char *id) {
  const Model__Service *service = database_service(round->cache, id);
  if (!service || service->stopped) {
    operation_fail(round->operation, "%s was stopped or removed", id);
    return NULL;
  }

  struct err err;
  const Model__Instance *primary = database_primary(round->cache, service, &err);
  if (!primary)
    phase_wait(round, err.msg);
  return primary;
}

const Model__Service *copy_source(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  const Model__Service *source = database_service(round->cache, work->source);

  bool same_revision = source && source->revision == work->revision && source->generation == work->generation;
  if (same_revision && (work->stopped_ms ? source->stopped && source->updated_ms == work->stopped_ms : !source->stopped))
    return source;

  operation_fail(round->operation, "%s was changed, stopped or started during the operation: run the command again", work->source);
  return NULL;
}

/* ---- checks ---- */

static json_t *describe(const struct operation_round *round, const char *id, const struct instance_command *command) {
  if (!command->instance)
    return NULL;

  bool locks = command->action == ENGINE_RESERVE;
  AUTO_FREE char *what = xasprintf("%s: %s", id, locks ? "failed to block client connections" : "a query failed");
  struct task_result task = task_command(round->tasks, round->operation, command, what, false);
  if (!phase_await(round, &task, locks ? "blocking client connections" : "querying the server"))
    return NULL;

  AUTO_JSON json_t *server = json_loads(task.output, 0, NULL);
  if (json_int(server, "major") > 0 && json_int(server, "major") < 100 && json_int(server, "last_role") > 0)
    return TAKE(server);

  operation_fail(round->operation, "%s returned an invalid description of itself: check that it runs PostgreSQL", id);
  return NULL;
}

/* A stopped source would stay down until its instances on unreachable nodes exit. */
static int check_source_reachable(const struct operation_round *round, struct err *err) {
  const char *id = round->operation->database->source;
  AUTO_FREE char *project = database_project(id);
  struct api_records instances = api_records_of(round->cache, API_INSTANCES, project, id + strlen(project) + 1);

  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance_check_reachable(round->cache, instance, err) < 0)
      return -1;
  return 0;
}

json_t *copy_describe_source(const struct operation_round *round) {
  struct err err;
  if (check_source_reachable(round, &err) < 0) {
    operation_fail(round->operation, "%s", err.msg);
    return NULL;
  }

  const char *id = round->operation->database->source;
  const struct instance_command command = {.instance = copy_await_primary(round, id), .action = ENGINE_DESCRIBE};
  AUTO_JSON json_t *server = describe(round, id, &command);
  if (!json_flag(server, "timescaledb"))
    return TAKE(server);

  operation_fail(round->operation, "%s runs TimescaleDB, which a plain dump cannot copy: follow TimescaleDB's upgrade guide", id);
  return NULL;
}

static json_t *describe_empty_target(const struct operation_round *round, const struct instance_command *command) {
  Model__DatabaseWork *work = round->operation->database;
  AUTO_JSON json_t *server = describe(round, work->target, command);
  if (!server)
    return NULL;

  if (!json_flag(server, "empty")) {
    operation_fail(round->operation,
                   "%s already has tables or databases, but the destination must be empty. If its image creates them, deploy it on a new volume "
                   "with tmpfs = [\"" POSTGRES_INIT_SCRIPTS "\"]",
                   work->target);
    return NULL;
  }

  free(work->last_role);
  work->last_role = xasprintf("%" JSON_INTEGER_FORMAT, json_int(server, "last_role"));
  return TAKE(server);
}

json_t *copy_describe_target(const struct operation_round *round) {
  const struct instance_command command = {.instance = copy_await_primary(round, round->operation->database->target), .action = ENGINE_DESCRIBE};
  return describe_empty_target(round, &command);
}

json_t *copy_reserve_target(const struct operation_round *round) {
  const struct instance_command command = {.instance = copy_target_instance(round), .action = ENGINE_RESERVE};
  return describe_empty_target(round, &command);
}

/* ---- the copy ---- */

static bool is_upgrade(const struct operation_round *round) {
  return operation_is(round->operation, OPERATION_DB_UPGRADE);
}

/* An upgrade empties its temporary service as part of the next load. An import must first check that no client has written to its target. */
static void start_again(const struct operation_round *round, const char *reason) {
  if (round->operation->database->attempts >= ATTEMPTS_MAX)
    operation_fail(round->operation, "the copy was interrupted %u times, most recently because %s", ATTEMPTS_MAX, reason);
  else
    phase_repeat_from(round, is_upgrade(round) ? DB_PHASE_LOCK : DB_PHASE_RESERVE, reason);
}

bool copy_unlock(const struct operation_round *round, const struct instance_command *command) {
  if (!copy_instance_runs(round, command->instance))
    return true;

  struct task_result task = task_command(round->tasks, round->operation, command, "failed to unblock client connections", true);
  if (task.state != TASK_SUCCEEDED)
    phase_report(round, *task.error ? task.error : "unblocking client connections");
  return task.state == TASK_SUCCEEDED;
}

static bool unlock(const struct operation_round *round) {
  if (!copy_unlock(round, &(struct instance_command){.instance = locked_instance(round), .action = ENGINE_UNLOCK}))
    return false;

  round->operation->database->has_locked_instance = false;
  return true;
}

/* The instance is recorded before it is locked, so that every leader can unlock it. A locked instance may fail its readiness probe. */
static const Model__Instance *choose_source(const struct operation_round *round, const Model__Service *source) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Instance *recorded = locked_instance(round);
  struct err err;
  const Model__Instance *primary = database_primary(round->cache, source, &err);

  if (recorded && (!primary || primary == recorded))
    return recorded;
  if (!unlock(round))
    return NULL;

  if (primary)
    PB_SET(work, locked_instance, primary->number);
  else
    phase_wait(round, err.msg);
  return NULL;
}

static void lock(const struct operation_round *round, const Model__Service *source) {
  Model__DatabaseWork *work = round->operation->database;
  if (is_upgrade(round)) {
    const Model__Instance *target = copy_await_primary(round, work->target);
    if (!target)
      return;
    PB_SET(work, target_instance, target->number);
  }

  const struct instance_command command = {.instance = choose_source(round, source), .action = ENGINE_LOCK};
  if (!command.instance)
    return;

  AUTO_FREE char *what = xasprintf("%s: failed to block client connections", work->source);
  struct task_result task = task_command(round->tasks, round->operation, &command, what, false);
  if (!phase_await(round, &task, "blocking client connections"))
    return;

  api_set_text(&work->lock_time, task.output);
  PB_SET(work, locked_restarts, restarts_of(round, command.instance));
  PB_SET(work, target_written, true);
  PB_SET(work, attempts, work->attempts + 1);
  PB_SET(work, bytes, 0);
  phase_complete(round, "client connections are blocked");
}

static void report_progress(const struct operation_round *round, uint64_t bytes) {
  Model__OperationStep *step = operation_find_step(round->operation, DB_PHASE_COPY, round->operation->database->source);
  if (round->now_ms - step->started_ms < PROGRESS_MS || bytes == round->operation->database->bytes)
    return;

  PB_SET(step, started_ms, round->now_ms);
  PB_SET(round->operation->database, bytes, bytes);
  operation_set_step(step, OPERATION(RUNNING), "%.1f MiB copied", (double)bytes / (1 << 20));
}

static void copy(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const struct instance_command dump = {.instance = locked_instance(round), .action = ENGINE_EXPORT};
  const struct instance_command load = {
      .instance = copy_target_instance(round), .action = ENGINE_IMPORT, .argument = is_upgrade(round) && work->attempts > 1 ? work->last_role : NULL};
  if (!dump.instance || !load.instance) {
    start_again(round, "an instance was replaced");
    return;
  }

  struct task_result task = task_pipe(round->tasks, round->operation, &dump, &load, round->took_over);
  if (task.state == TASK_INTERRUPTED) {
    start_again(round, task.error);
  } else if (task.state == TASK_FAILED) {
    operation_fail(round->operation, "%s", task.error);
  } else if (task.state == TASK_SUCCEEDED) {
    PB_SET(work, bytes, task.bytes);
    phase_complete(round, "copied %.1f MiB", (double)task.bytes / (1 << 20));
  } else if (*task.error) {
    phase_report(round, task.error);
  } else {
    report_progress(round, task.bytes);
  }
}

static void verify(const struct operation_round *round, const Model__Service *source) {
  struct err err;
  if (check_source_reachable(round, &err) < 0) {
    tasks_drop(round->tasks, round->operation); /* the lock must be checked after the wait */
    AUTO_FREE char *reason = xasprintf("%s. Clients are unblocked when the operation times out or is canceled", err.msg);
    phase_wait(round, reason);
    return;
  }

  Model__DatabaseWork *work = round->operation->database;
  const struct instance_command command = {.instance = locked_instance(round), .action = ENGINE_LOCK_TIME};
  if (!command.instance) {
    start_again(round, "an instance was replaced");
    return;
  }

  AUTO_FREE char *what = xasprintf("%s: a query failed", work->source);
  struct task_result task = task_command(round->tasks, round->operation, &command, what, false);
  if (!phase_await(round, &task, "checking that no client has connected"))
    return;

  if (!*task.output || strcmp(task.output, PB_STR(work->lock_time)) != 0) {
    start_again(round, "the source was reloaded or restarted, so clients may have written to it");
    return;
  }

  Model__Service stopped = *source; /* shares its parts */
  PB_SET(&stopped, stopped, true);
  if (work->old_volume)
    stopped.outdated_volume = work->old_volume;
  service_put(round, &stopped, "service.stopped", "stopped");

  PB_SET(work, stopped_ms, stopped.updated_ms);
  phase_complete(round, "no client has connected during the copy");
}

void copy_advance(const struct operation_round *round) {
  const Model__Service *source = copy_source(round);
  if (!source)
    return;

  if (phase_is(round, DB_PHASE_LOCK))
    lock(round, source);
  else if (phase_is(round, DB_PHASE_COPY))
    copy(round);
  else
    verify(round, source);
}

bool copy_source_has_stopped(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  if (!copy_source(round))
    return false;

  const Model__Instance *locked = locked_instance(round);
  if (locked && restarts_of(round, locked) > work->locked_restarts) {
    operation_fail(round->operation, "%s was restarted after the copy, so clients may have written to it: run the command again", work->source);
    return false;
  }

  if (!service_has_instances(round->cache, work->source))
    return true;
  phase_wait(round, "stopping the old database");
  return false;
}

/* ---- the cleanup ---- */

bool copy_release_source(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Service *source = database_service(round->cache, work->source);

  if (work->stopped_ms && source && source->stopped && !source->paused) {
    Model__Service started = *source; /* shares its parts */
    PB_SET(&started, stopped, false);
    if (work->old_volume)
      started.outdated_volume = NULL;
    service_put(round, &started, "service.started", "started again");
    phase_report(round, "starting the old database");
    PB_SET(work, stopped_ms, 0);
    return false;
  }

  PB_SET(work, stopped_ms, 0);
  return unlock(round);
}
