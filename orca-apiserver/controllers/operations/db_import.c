/* db-import: copies a database into an empty one, and stops the source. After a failure, the source accepts clients and the target is empty. */
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/operations/database_copy.h"

#define UNDO_TIMEOUT_MS (INT64_C(10) * 60 * 1000)

static bool has_members(const struct operation_round *round, const char *id) {
  return database_has_members(api_service_spec(round->cache, database_service(round->cache, id)));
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

static void advance(const struct operation_round *round) {
  if (phase_is(round, DB_PHASE_CHECK))
    check(round);
  else if (phase_is(round, DB_PHASE_INSPECT))
    inspect(round);
  else if (!phase_is(round, DB_PHASE_STOP))
    copy_advance(round);
  else if (copy_source_has_stopped(round))
    phase_complete(round, "stopped");
}

/* Returns whether the target needs no further attempt. */
static bool empty_target(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  Model__DatabaseWork *work = operation->database;
  const Model__Service *target = database_service(round->cache, work->target);
  if (!work->target_written || !target)
    return true;
  if (target->stopped || round->now_ms - operation->phase_ms > UNDO_TIMEOUT_MS)
    return true;

  struct err err;
  const struct instance_command command = {database_primary(round->cache, target, &err), ENGINE_UNDO_IMPORT, work->last_role};
  if (!command.instance) {
    phase_report(round, err.msg);
    return false;
  }

  struct task_result task = task_command(round->tasks, operation, &command, "failed to remove the partial copy", true);
  if (task.state != TASK_SUCCEEDED) {
    phase_report(round, *task.error ? task.error : "removing the partial copy");
    return false;
  }

  PB_SET(work, target_written, false);
  return true;
}

static void cancel(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  if (!phase_begin_cleanup(round) || !copy_release_source(round) || !empty_target(round))
    return;

  if (work->target_written && database_service(round->cache, work->target))
    phase_end_cleanup(round, "the source accepts clients, but the destination keeps a partial copy: give it a new volume before you retry", false);
  else
    phase_end_cleanup(round, "the source accepts clients, and nothing was imported", true);
}

const struct operation_kind db_import_kind = {.name = OPERATION_DB_IMPORT, .advance = advance, .cancel = cancel};
