/* db-import: copies a database into an empty one, and stops the source. After a failure, the source accepts clients.
 *
 * The target's clients are blocked from the phase `reserve` until `release` or the cleanup, while target_instance is set. The target is emptied only
 * if that lock has held throughout and the source is running, so it has no data of its own. */
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/controllers/operations/database_copy.h"
#include "orca-apiserver/state/node_health.h"

#define EMPTY_MS (INT64_C(5) * 60 * 1000) /* after which the partial copy is kept */

static bool has_members(const struct operation_round *round, const char *id) {
  return postgres_runs_patroni(api_service_spec(round->cache, database_service(round->cache, id)));
}

static void check(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  AUTO_JSON json_t *server = copy_describe_source(round);
  if (!server)
    return;

  /* Patroni rewrites pg_hba.conf, so the copy cannot adjust it. */
  const char *users = json_text(server, "md5_users");
  if (*users && has_members(round, work->target) && !has_members(round, work->source))
    operation_fail(round->operation,
                   "%s has users with MD5 passwords, which members reject: %s. In `orcactl db shell %s`, run "
                   "`set password_encryption = 'scram-sha-256';` and then `\\password USER` for each",
                   work->source, users, work->source);
  else
    phase_complete(round, "runs PostgreSQL %" JSON_INTEGER_FORMAT, json_int(server, "major"));
}

static void inspect(const struct operation_round *round) {
  AUTO_JSON json_t *server = copy_describe_target(round);
  if (server)
    phase_complete(round, "is empty");
}

/* ---- the target ---- */

enum source_state { SOURCE_DOWN, SOURCE_LOST, SOURCE_RUNNING, SOURCE_READY };

/* Returns the state of its best instance. */
static enum source_state source_state(const struct operation_round *round) {
  const Model__Service *source = database_service(round->cache, round->operation->database->source);
  enum source_state best = SOURCE_DOWN;
  if (!source)
    return best;

  struct api_records all = api_records_of(round->cache, API_INSTANCES, source->project, source->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (instance_is_lost(round->cache, instance))
      best = MAX(best, SOURCE_LOST);
    else if (instance->desired == MODEL__DESIRED__DESIRED_RUN && copy_instance_runs(round, instance))
      best = MAX(best, api_cache_instance_status(round->cache, instance)->ready ? SOURCE_READY : SOURCE_RUNNING);
  }
  return best;
}

/* The source must be ready, unless its clients are blocked: that can make its readiness probe fail. */
static bool source_survives(const struct operation_round *round) {
  return source_state(round) >= (round->operation->database->has_locked_instance ? SOURCE_RUNNING : SOURCE_READY);
}

/* Returns whether the attempt is over. */
static bool try_to_empty(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const struct instance_command command = {.instance = copy_target_instance(round), .action = ENGINE_EMPTY_RESERVED, .argument = work->last_role};
  if (!copy_instance_runs(round, command.instance) || !database_service(round->cache, work->source))
    return true;

  if (!source_survives(round)) { /* the copy may be the only one */
    phase_report(round, "waiting for the source to be ready, before the copy is removed");
    return false;
  }

  struct task_result task = task_command(round->tasks, round->operation, &command, "failed to remove the partial copy", true);
  if (task.state != TASK_SUCCEEDED) {
    phase_report(round, *task.error ? task.error : "removing the partial copy");
    return false;
  }

  PB_SET(work, target_written, strcmp(task.output, "emptied") != 0);
  return true;
}

/* Returns whether the attempt is over. It has succeeded if target_written is cleared. Without last_role, the target is never emptied. */
static bool empty_target(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  Model__DatabaseWork *work = operation->database;
  if (!work->target_written || !work->last_role)
    return true;

  if (round->took_over) /* nothing could progress without a leader */
    PB_SET(operation, phase_ms, round->now_ms);
  if (round->now_ms - operation->phase_ms <= EMPTY_MS && !try_to_empty(round))
    return false;

  api_set_text(&work->last_role, NULL);
  return true;
}

/* A member that has taken over from a lost one was never locked, but has the dump's passwords too. */
static void follow_failover(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Instance *locked = copy_target_instance(round);
  const Model__Service *target = database_service(round->cache, work->target);
  if (!locked || !target || !instance_is_lost(round->cache, locked))
    return;

  struct err err;
  const Model__Instance *primary = database_primary(round->cache, target, &err);
  if (primary)
    PB_SET(work, target_instance, primary->number);
}

/* Returns whether the target accepts clients. */
static bool release_target(const struct operation_round *round) {
  follow_failover(round);
  if (!copy_unlock(round, &(struct instance_command){.instance = copy_target_instance(round), .action = ENGINE_RELEASE}))
    return false;

  round->operation->database->has_target_instance = false;
  return true;
}

/* The instance is recorded before it is locked, so that every leader can unlock it. */
static void choose_target(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Instance *primary = copy_await_primary(round, work->target);
  if (primary)
    PB_SET(work, target_instance, primary->number);
}

/* A client may have written since the phase `inspect`, so the target is inspected again once it is locked. */
static void reserve(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;

  if (work->target_written) {
    if (empty_target(round) && work->target_written)
      operation_fail(round->operation, "the copy was interrupted, and %s could not be emptied safely for another attempt", work->target);
    return;
  }

  if (!copy_instance_runs(round, copy_target_instance(round))) {
    choose_target(round);
    return;
  }

  AUTO_JSON json_t *server = copy_reserve_target(round);
  if (server)
    phase_complete(round, "client connections are blocked");
}

/* ---- the operation ---- */

static void stop(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  if (!copy_target_instance(round)) {
    operation_fail(round->operation, "%s was replaced, stopped or removed after the copy", work->target);
    return;
  }
  if (!copy_source_has_stopped(round))
    return;

  PB_SET(round->operation, irreversible, true);
  phase_complete(round, "stopped");
}

static void release(const struct operation_round *round) {
  if (release_target(round))
    phase_complete(round, "accepts clients");
}

static void advance(const struct operation_round *round) {
  if (phase_is(round, DB_PHASE_CHECK))
    check(round);
  else if (phase_is(round, DB_PHASE_INSPECT))
    inspect(round);
  else if (phase_is(round, DB_PHASE_RESERVE))
    reserve(round);
  else if (phase_is(round, DB_PHASE_STOP))
    stop(round);
  else if (phase_is(round, DB_PHASE_RELEASE))
    release(round);
  else
    copy_advance(round);
}

static const char *describe_source(const struct operation_round *round) {
  if (!database_service(round->cache, round->operation->database->source))
    return "the source was removed";
  return source_state(round) >= SOURCE_RUNNING ? "the source accepts clients" : "the source is not running";
}

static const char *describe_target(const struct operation_round *round, bool keeps_data) {
  if (!keeps_data)
    return "nothing was imported";
  if (source_state(round) < SOURCE_RUNNING)
    return "the destination keeps what was copied, which may be incomplete, but may be the only copy";
  return "the destination keeps what was copied, because it may also have other data: give it a new volume before you retry";
}

static void cancel(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  if (!phase_begin_cleanup(round))
    return;

  /* A lost source cannot be unlocked, and the copy may be the only one. */
  if (work->has_target_instance && source_state(round) == SOURCE_LOST) {
    api_set_text(&round->operation->database->last_role, NULL);
    release_target(round);
    return;
  }

  if (work->has_locked_instance) /* the time to empty the target begins once the source is released */
    PB_SET(round->operation, phase_ms, round->now_ms);
  if (!copy_release_source(round))
    return;

  /* The result is stored before the target is unlocked, because the server cannot report it again afterward. */
  if (work->target_written && work->last_role) {
    empty_target(round);
    return;
  }
  if (!release_target(round))
    return;

  bool keeps_data = work->target_written && database_service(round->cache, work->target);
  AUTO_FREE char *result = xasprintf("%s, and %s", describe_source(round), describe_target(round, keeps_data));
  phase_end_cleanup(round, result, !keeps_data);
}

const struct operation_kind db_import_kind = {.name = OPERATION_DB_IMPORT, .advance = advance, .cancel = cancel};
