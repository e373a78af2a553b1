#include "orca-apiserver/controllers/backups/backup_verify.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/controllers/backups/backup_results.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/dependencies/service_startup.h"

#define OWNER_PREFIX "verify "
#define FAILURE_ADVICE "List the services that it needs in depends_on; if it needs the internet, set verify = \"files\" in [service.backup]"

struct verification {
  const struct controller_context *ctx;
  Model__Backup *record;
  struct storec_txn *txn;
};

/* ---- results. Each returns true: the record has changed. ---- */

static void add_check(Model__BackupUse *use, const char *name) {
  use->checks = xreallocarray(use->checks, use->n_checks + 1, sizeof *use->checks);
  use->checks[use->n_checks++] = xstrdup(name);
}

/* error NULL: everything that was checked has passed. */
static bool finish(const struct verification *v, const char *error) {
  PB_SET(v->record->verify, ended_ms, controller_now_ms(v->ctx));
  api_set_text(&v->record->verify->error, error);
  backup_announce_verification(v->ctx, v->record, v->txn);
  return true;
}

/* The service was not tested, so an earlier failure stands. */
static bool finish_with_note(const struct verification *v, const char *note) {
  backup_use_add_note(v->record->verify, note);
  return finish(v, v->record->verify->earlier_error);
}

/* A failure counts against the backup only if the service had everything that it is known to need. A database needs nothing but its data. */
static bool finish_failed_start(const struct verification *v, const Model__Project *project, const char *failed_service, const char *error) {
  const Model__Sandbox *sandbox = project->sandbox;
  bool is_database = engine_of_service(api_spec(v->ctx->cache, project->name, v->record->service, 1)) != NULL;
  AUTO_FREE char *message = NULL;

  if (strcmp(PB_STR(failed_service), v->record->service) != 0) {
    message = xasprintf("in the sandbox, %s", error);
    return finish_with_note(v, message);
  }
  if (sandbox->limitation) {
    message = xasprintf("in the sandbox, %s, and %s", sandbox->limitation, error);
    return is_database ? finish(v, message) : finish_with_note(v, message);
  }

  message = xasprintf("on the restored data, %s%s", error, is_database ? "" : ". " FAILURE_ADVICE);
  return finish(v, message);
}

void backup_verify_take_files(const struct backup_run *run, Model__Backup *record, struct storec_txn *txn) {
  const struct verification v = {.ctx = run->all->controller->ctx, .record = record, .txn = txn};
  if (run->error[0]) {
    finish(&v, run->error);
    return;
  }

  if (run->result && run->result->sqlite_files)
    add_check(record->verify, "sqlite");
  if (run->result && *PB_STR(run->result->unchecked))
    backup_use_add_note(record->verify, run->result->unchecked);
  if (run->has_verify_hook)
    add_check(record->verify, "verify_hook");

  const Model__ServiceSpec *spec = api_service_spec(v.ctx->cache, api_cache_service(v.ctx->cache, record->project, record->service, NULL));
  bool files_only = spec && spec->backup && spec->backup->has_verify && spec->backup->verify == MODEL__VERIFY_DEPTH__DEPTH_FILES;
  if (files_only || record->by_command || backup_is_cluster(record) || api_cache_job(v.ctx->cache, record->project, record->service, NULL))
    finish(&v, NULL);
  else
    PB_SET(record->verify, files_ms, controller_now_ms(v.ctx));
}

/* ---- the sandbox ---- */

static bool create_sandbox(const struct verification *v, struct backup_run *run, const char *node) {
  struct sandbox_plan plan;
  struct err err;
  if (!backup_node_may_read(v->ctx->cache, v->record, node))
    return finish_with_note(v, "no node that has access to the backup can run the project now");
  if (sandbox_check_turn(v->ctx->cache, NULL, node, &err) < 0) {
    snprintf(run->step, sizeof run->step, "waiting: %.110s", err.msg);
    return false;
  }
  if (sandbox_plan_for_backup(v->ctx->cache, v->ctx->keyring, v->record, &plan, &err) < 0)
    return finish_with_note(v, err.msg);

  char id[BACKUP_ID_MAX], name[64];
  backup_id(v->record, id);
  AUTO_FREE char *owner = xasprintf(OWNER_PREFIX "%s", id);
  if (sandbox_create(v->ctx->writer, &plan, owner, node, v->txn, name, &err) < 0)
    return finish_with_note(v, err.msg);

  api_set_text(&v->record->verify->sandbox, name);
  return true;
}

static bool check_service(const struct verification *v, struct backup_run *run, const Model__Project *project) {
  const struct api_cache *cache = v->ctx->cache;
  Model__BackupUse *use = v->record->verify;
  const Model__Service *service = api_cache_service(cache, project->name, v->record->service, NULL);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!spec)
    return finish_with_note(v, "the sandbox was removed");

  struct err err;
  if (sandbox_check_not_stopped(cache, project->name, &err) < 0)
    return finish_with_note(v, err.msg);

  /* A database without a probe can still crash during its recovery, or during the check. */
  const struct startup_times times = {
      .started_ms = project->sandbox->since_ms, .now_ms = controller_now_ms(v->ctx), .monotonic_ms = controller_monotonic_ms(v->ctx)};
  struct startup startup = service_startup(cache, service, times);
  if (run->checks && startup.running) /* the load of the check can fail the readiness probe */
    startup = (struct startup){.result = STARTUP_READY, .instance = startup.running};
  if (startup.result == STARTUP_PENDING)
    return false;
  if (startup.result != STARTUP_READY) {
    AUTO_FREE char *message = xasprintf("%s %s", service->name, startup.reason);
    AUTO_FREE char *error = with_quoted_output(cache, v->ctx->keyring, v->record->project, message, startup.output);
    return finish_failed_start(v, project, startup_blames_data(&startup) ? service->name : NULL, error);
  }

  const struct engine *engine = engine_of_service(spec);
  if (engine && !startup.instance)
    return finish(v, "on the restored data, the database server exited");

  if (engine) {
    snprintf(run->step, sizeof run->step, "running the %s integrity check", engine_name(engine));
    if (!run->checks)
      run->checks = engine_checks_new(run->all->controller, true, v->record->method);

    switch (engine_checks_advance(run->checks, spec, startup.instance)) {
    case ENGINE_PENDING:
      return false;
    case ENGINE_FAILED:
      return finish(v, engine_checks_reason(run->checks));
    case ENGINE_UNCHECKED:
      if (engine_checks_integrity_passed(run->checks))
        add_check(use, engine_name(engine));
      else if (use->earlier_error)
        return finish_with_note(v, engine_checks_reason(run->checks));
      backup_use_add_note(use, engine_checks_reason(run->checks));
      break;
    case ENGINE_PASSED:
      add_check(use, engine_name(engine));
      break;
    }
  }

  const struct restore_rules rules = restore_rules_of(spec, v->record);
  if (restore_rules_ignore_dump(&rules))
    backup_use_add_note(use, "any dump written by pre_hook was not loaded or tested, because the service has no restore_hook");

  PB_SET(use, depth, MODEL__VERIFY_DEPTH__DEPTH_APPLICATION);
  if (project->sandbox->since_ms > project->created_ms)
    PB_SET(use, recovery_ms, (uint64_t)(project->sandbox->since_ms - project->created_ms));
  if (project->sandbox->limitation) {
    AUTO_FREE char *note = xasprintf("in the sandbox, %s", project->sandbox->limitation);
    backup_use_add_note(use, note);
  }
  if (v->record->gap) {
    AUTO_FREE char *note = xasprintf("the backup is incomplete: %s", backup_gap_reason(v->record));
    backup_use_add_note(use, note);
  }
  return finish(v, NULL);
}

bool backup_verify_advance(struct backup_run *run, Model__Backup *record, const char *node, struct storec_txn *txn) {
  const struct verification v = {.ctx = run->all->controller->ctx, .record = record, .txn = txn};
  if (!record->verify->sandbox)
    return create_sandbox(&v, run, node);

  const Model__Project *project = sandbox_get(v.ctx->cache, record->verify->sandbox);
  if (!project || project->sandbox->phase == MODEL__SANDBOX_PHASE__SANDBOX_REMOVING)
    return finish_with_note(&v, "the sandbox was removed");

  const Model__Sandbox *sandbox = project->sandbox;
  if (sandbox->phase == MODEL__SANDBOX_PHASE__SANDBOX_FAILED)
    return finish_failed_start(&v, project, sandbox->failed_service, PB_STR(sandbox->error));
  if (sandbox->phase == MODEL__SANDBOX_PHASE__SANDBOX_RUNNING)
    return check_service(&v, run, project);

  snprintf(run->step, sizeof run->step, "restoring and starting %s in a sandbox", sandbox->services[sandbox->ready]->name);
  return false;
}

void backup_verify_release_sandboxes(const struct api_cache *cache, struct storec_txn *txn) {
  struct api_records all = api_records_of_sandboxes(cache, API_PROJECTS);

  for (const Model__Project *project; (project = api_next(&all));) {
    if (!project->sandbox || strncmp(PB_STR(project->sandbox->owner), OWNER_PREFIX, strlen(OWNER_PREFIX)) != 0)
      continue;

    const Model__Backup *owner = backup_by_id(cache, project->sandbox->owner + strlen(OWNER_PREFIX), NULL);
    if (!owner || !backup_use_is_open(owner->verify) || strcmp(PB_STR(owner->verify->sandbox), project->name) != 0)
      sandbox_release(cache, project, txn);
  }
}
