/* db-restore: starts a new database from the archive of another. If it fails before it has accepted clients, it is deleted with its volumes. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/pairs.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/controllers/operations/database_phases.h"
#include "orca-apiserver/views/status_view.h"

#define ARCHIVE_WAIT_MS 60000
#define NOT_ARCHIVED "has not archived its latest WAL, so the restore may be missing recent transactions"

/* The user's file has the service too, so an ordinary deploy may have created it. */
static const Model__Service *restored_service(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  const Model__Service *service = database_service(round->cache, work->target);
  const Model__ServiceSpec *spec = api_service_spec(round->cache, service);
  const char *moment = spec ? pairs_value(spec->env, spec->n_env, "POSTGRES_RESTORE_TO") : NULL;

  return moment && strcmp(moment, work->restore_to) == 0 && spec_uses_volume(spec, work->new_volume) ? service : NULL;
}

static void archive(const struct operation_round *round) {
  const Model__Service *source = database_service(round->cache, round->operation->database->source);
  struct err err;
  const struct instance_command command = {.instance = source ? database_primary(round->cache, source, &err) : NULL, .action = ENGINE_ARCHIVE_WAL};
  if (!command.instance) {
    phase_complete(round, NOT_ARCHIVED);
    return;
  }

  struct task_result task = task_command(round->tasks, round->operation, &command, NOT_ARCHIVED, false);
  if (task.state == TASK_SUCCEEDED)
    phase_complete(round, "the latest WAL is archived");
  else if (task.state == TASK_FAILED)
    phase_complete(round, "%s", task.error);
  else if (*task.error && round->now_ms - round->operation->phase_ms > ARCHIVE_WAIT_MS)
    phase_complete(round, NOT_ARCHIVED ": %s", task.error);
  else
    phase_report(round, "archiving the latest WAL");
}

static void create(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  AUTO_FREE char *project = database_project(work->target);
  struct err err;

  if (work->owns_volume) {
    operation_fail(round->operation, "%s was changed or removed during the restore", work->target);
    return;
  }
  if (database_check_new_volume(round->cache, project, work->new_volume, &err) < 0) {
    operation_fail(round->operation, "%s", err.msg);
    return;
  }

  AUTO_JSON json_t *service = allocated(json_loads(work->spec, 0, NULL));
  struct task_result task = task_deploy(round->tasks, round->operation, service, false);
  if (phase_await(round, &task, "creating the service"))
    operation_fail(round->operation, "%s was changed or removed during the restore", work->target);
}

/* A large database can take longer than its deploy's timeout. */
static bool is_still_restoring(const struct operation_round *round, const Model__Service *service) {
  struct api_view view;
  api_view(round->cache, round->stats, service, &view);
  return !service->stopped && view.running && !view.restarts;
}

static void start(const struct operation_round *round) {
  const Model__Service *service = restored_service(round);
  if (!service) {
    create(round);
    return;
  }

  Model__DatabaseWork *work = round->operation->database;
  PB_SET(work, owns_volume, true);
  api_set_text(&work->plan, task_deploy_response(round->tasks, round->operation));

  AUTO_FREE char *error = NULL;
  enum rollout_verdict verdict = service_await(round, service, &error);
  if (verdict == VERDICT_READY)
    phase_complete(round, "restored to %s", work->restore_to);
  else if (verdict == VERDICT_FAILED && !is_still_restoring(round, service))
    operation_fail(round->operation, "%s", error);
  else
    phase_report(round, "restoring from the archive");
}

static void advance(const struct operation_round *round) {
  if (phase_is(round, DB_PHASE_ARCHIVE))
    archive(round);
  else
    start(round);
}

static void cancel(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Service *service = restored_service(round);
  if (service && !phase_is(round, OPERATION_PHASE_CLEANUP)) {
    PB_SET(work, owns_volume, true);
    service_note_writes(round, service);
  }
  if (!phase_begin_cleanup(round))
    return;

  if (work->was_ready) {
    AUTO_FREE char *result = xasprintf("%s may have accepted writes, so it is kept: delete it with `orcactl rm --purge %s` and `orcactl volume rm`",
                                       work->target, work->target);
    phase_end_cleanup(round, result, false);
    return;
  }

  bool is_foreign = !service && database_service(round->cache, work->target);
  if (!is_foreign && !service_remove(round, work->target))
    phase_report(round, "removing the new service");
  else if (new_volume_remove(round))
    phase_end_cleanup(round, "nothing was restored", true);
}

const struct operation_kind db_restore_kind = {.name = OPERATION_DB_RESTORE, .advance = advance, .cancel = cancel};
