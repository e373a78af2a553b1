/* db-upgrade: a temporary service of the new version fills a new volume, and the database is then deployed on that volume.
 *
 * The old volume is never written. Until the new database may have accepted a write, every failure returns to the old one. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/upgrade_plan.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/controllers/operations/database_copy.h"

#define OWNER_VARIABLE "POSTGRES_OPERATION" /* marks the temporary service */

/* The plan follows from the record and the source's old revision, so every leader computes the same one. */
static int make_plan(const struct operation_round *round, const Model__Service *source, struct upgrade_plan *plan, json_t **ret_service) {
  const Model__DatabaseWork *work = round->operation->database;
  const Model__ServiceSpec *spec = api_spec(round->cache, source->project, source->name, work->revision);
  if (!spec) {
    operation_fail(round->operation, "the revision of %s no longer exists", work->source);
    return -1;
  }

  struct err err;
  bool is_built = postgres_has_members(spec);
  if (upgrade_plan_make(plan, spec, PB_STR(work->data_directory), work->from_major, work->to_major, is_built ? NULL : work->image, &err) < 0) {
    operation_fail(round->operation, "%s: %s", work->source, err.msg);
    return -1;
  }

  *ret_service = allocated(spec_service_to_json(spec));
  upgrade_plan_apply(plan, *ret_service);
  json_object_set_new(*ret_service, "image", json_string(work->image));
  return 0;
}

static const Model__Service *own_filler(const struct operation_round *round) {
  const Model__Service *filler = database_service(round->cache, round->operation->database->target);
  const Model__ServiceSpec *spec = api_service_spec(round->cache, filler);
  const char *owner = spec ? pairs_value(spec->env, spec->n_env, OWNER_VARIABLE) : NULL;

  return owner && strcmp(owner, round->operation->id) == 0 ? filler : NULL;
}

static bool remove_filler(const struct operation_round *round) {
  const char *id = round->operation->database->target;
  if (database_service(round->cache, id) && !own_filler(round))
    return true;
  return service_remove(round, id);
}

static bool has_switched(const struct operation_round *round, const Model__Service *source) {
  const Model__DatabaseWork *work = round->operation->database;
  const Model__ServiceSpec *spec = api_service_spec(round->cache, source);
  return round->operation->irreversible && spec && spec_uses_volume(spec, work->new_volume);
}

/* ---- phases ---- */

static void check(const struct operation_round *round, const Model__Service *source) {
  Model__DatabaseWork *work = round->operation->database;
  AUTO_JSON json_t *server = copy_describe_source(round);
  if (!server)
    return;

  PB_SET(work, from_major, (uint32_t)json_int(server, "major"));
  api_set_text(&work->data_directory, json_text(server, "data_directory"));

  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  AUTO_JSON json_t *service = NULL;
  if (make_plan(round, source, &plan, &service) < 0)
    return;

  api_set_text(&work->old_volume, plan.old_volume);
  api_set_text(&work->new_volume, plan.new_volume);
  phase_complete(round, "runs PostgreSQL %u", work->from_major);
}

static void create_filler(const struct operation_round *round, const Model__Service *source) {
  const Model__DatabaseWork *work = round->operation->database;
  if (work->owns_volume) {
    operation_fail(round->operation, "the temporary service %s was removed", work->target);
    return;
  }

  struct err err;
  if (database_check_new_volume(round->cache, source->project, work->new_volume, &err) < 0) {
    operation_fail(round->operation, "%s", err.msg);
    return;
  }

  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  AUTO_JSON json_t *service = NULL;
  if (make_plan(round, source, &plan, &service) < 0)
    return;

  if (!json_object_get(service, "env"))
    json_object_set_new(service, "env", json_object());
  json_object_set_new(json_object_get(service, "env"), OWNER_VARIABLE, json_string(round->operation->id));
  database_detach(service, strchr(work->target, '/') + 1);
  upgrade_plan_reduce(&plan, service);

  struct task_result task = task_deploy(round->tasks, round->operation, service, false);
  if (phase_await(round, &task, "creating the temporary service"))
    operation_fail(round->operation, "the temporary service %s was removed", work->target);
}

static void prepare(const struct operation_round *round, const Model__Service *source) {
  const Model__Service *filler = own_filler(round);
  if (!filler) {
    create_filler(round, source);
    return;
  }

  Model__DatabaseWork *work = round->operation->database;
  PB_SET(work, owns_volume, true);

  AUTO_FREE char *error = NULL;
  enum rollout_verdict verdict = service_await(round, filler, &error);
  PB_SET(work, was_ready, false); /* the temporary service has no clients */
  api_set_text(&work->deploy, NULL);

  if (verdict == VERDICT_READY)
    phase_complete(round, "ready");
  else if (verdict == VERDICT_FAILED)
    operation_fail(round->operation, "%s", error);
  else
    phase_report(round, "starting the new version on a new volume");
}

/* An image that keeps its data elsewhere would lose the copy with its container. */
static void inspect(const struct operation_round *round, const Model__Service *source) {
  AUTO_JSON json_t *server = copy_describe_target(round);
  if (!server)
    return;

  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  AUTO_JSON json_t *service = NULL;
  if (make_plan(round, source, &plan, &service) < 0)
    return;

  const char *data = json_text(server, "data_directory");
  if (json_int(server, "major") == plan.to && postgres_path_is_within(data, plan.new_target))
    phase_complete(round, "runs PostgreSQL %u in volume %s", plan.to, plan.new_volume);
  else
    operation_fail(round->operation, "the new image runs PostgreSQL %" JSON_INTEGER_FORMAT " in %.200s, not %u in the volume at %.200s",
                   json_int(server, "major"), data, plan.to, plan.new_target);
}

/* A missing volume would be created again, and the database would start empty. */
static bool has_filled_volume(const struct operation_round *round, const Model__Service *source) {
  struct err err;
  if (database_check_new_volume(round->cache, source->project, round->operation->database->new_volume, &err) < 0)
    return true;

  operation_fail(round->operation, "the new volume %s was deleted", round->operation->database->new_volume);
  return false;
}

static void stop(const struct operation_round *round) {
  bool filler_is_gone = remove_filler(round);
  if (!copy_source_has_stopped(round))
    return;

  if (!filler_is_gone) {
    phase_wait(round, "removing the temporary service");
    return;
  }

  PB_SET(round->operation, irreversible, true);
  phase_complete(round, "stopped");
}

static void deploy_new_version(const struct operation_round *round) {
  const Model__Service *source = copy_source(round);
  if (!source || !has_filled_volume(round, source))
    return;

  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  AUTO_JSON json_t *service = NULL;
  if (make_plan(round, source, &plan, &service) < 0)
    return;

  struct task_result task = task_deploy(round->tasks, round->operation, service, true);
  phase_await(round, &task, "deploying the new version");
}

static void switch_over(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Service *source = database_service(round->cache, work->source);
  if (!has_switched(round, source)) {
    deploy_new_version(round);
    return;
  }

  api_set_text(&work->plan, task_deploy_response(round->tasks, round->operation));
  AUTO_FREE char *error = NULL;
  enum rollout_verdict verdict = service_await(round, source, &error);
  if (verdict == VERDICT_READY)
    phase_complete(round, "runs PostgreSQL %u", work->to_major);
  else if (verdict == VERDICT_FAILED)
    operation_fail(round->operation, "%s", error);
  else
    phase_report(round, "starting the new version");
}

static void advance(const struct operation_round *round) {
  if (phase_is(round, DB_PHASE_SWITCH)) {
    switch_over(round);
    return;
  }

  const Model__Service *source = copy_source(round);
  if (!source)
    return;

  if (phase_is(round, DB_PHASE_CHECK))
    check(round, source);
  else if (phase_is(round, DB_PHASE_PREPARE))
    prepare(round, source);
  else if (phase_is(round, DB_PHASE_INSPECT))
    inspect(round, source);
  else if (phase_is(round, DB_PHASE_STOP))
    stop(round);
  else
    copy_advance(round);
}

/* ---- the cleanup ---- */

static void roll_back(const struct operation_round *round, const Model__Service *source) {
  Model__Service old = *source; /* shares its parts */
  PB_SET(&old, revision, round->operation->database->revision);
  PB_SET(&old, promoted_revision, old.revision);
  old.outdated_volume = NULL;

  writer_serialize_spec_change(round->writer, round->txn);
  service_put(round, &old, "service.rollback", "rolled back");
  phase_report(round, "starting the old database");
}

static void cancel(const struct operation_round *round) {
  Model__DatabaseWork *work = round->operation->database;
  const Model__Service *source = database_service(round->cache, work->source);

  /* The new version may have become ready since the failure, such as during a master failover. */
  if (has_switched(round, source))
    service_note_writes(round, source);
  if (!phase_begin_cleanup(round))
    return;

  if (work->was_ready) {
    AUTO_FREE char *result = xasprintf("the new version may have accepted writes, so the volumes %s and %s are both kept: see `orcactl explain %s`",
                                       work->old_volume, work->new_volume, work->source);
    phase_end_cleanup(round, result, false);
    return;
  }

  if (has_switched(round, source) && api_spec(round->cache, source->project, source->name, work->revision)) {
    roll_back(round, source);
    PB_SET(work, stopped_ms, 0);
    return;
  }

  if (own_filler(round))
    PB_SET(work, owns_volume, true);
  if (!copy_release_source(round))
    return;

  if (!remove_filler(round))
    phase_report(round, "removing the temporary service");
  else if (new_volume_remove(round))
    phase_end_cleanup(round, "the old volume is unchanged and in use", true);
}

const struct operation_kind db_upgrade_kind = {.name = OPERATION_DB_UPGRADE, .advance = advance, .cancel = cancel};
