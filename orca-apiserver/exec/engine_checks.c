#include "orca-apiserver/exec/engine_checks.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/exec/engine_call.h"
#include "orca-apiserver/state/dependencies/service_startup.h"

#define RETRY NS_PER_SEC
#define CHECK_TIMEOUT (INT64_C(12) * 3600 * NS_PER_SEC)
#define INTERRUPTIONS_MAX 10u
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND 127
#define EXIT_KILLED 137

struct engine_checks {
  struct controller *controller;
  bool integrity, integrity_passed;
  Model__BackupMethod method;
  enum engine_verdict verdict;
  char *reason;

  enum engine_action action;
  int64_t since, not_before; /* of the action, by the loop's clock */
  unsigned interruptions;

  struct engine_call call;
  bool ended;
};

static void begin_action(struct engine_checks *c, enum engine_action action) {
  c->action = action;
  c->since = loop_now(c->controller->ctx->loop);
}

static void on_call_ended(void *arg) {
  struct engine_checks *c = arg;
  c->ended = true;
  controller_run_within(c->controller, 0);
}

struct engine_checks *engine_checks_new(struct controller *controller, bool integrity, Model__BackupMethod method) {
  struct engine_checks *c = xcalloc(1, sizeof *c);
  c->controller = controller;
  c->integrity = integrity;
  c->method = method;
  c->call = (struct engine_call){.ctx = controller->ctx, .ended = on_call_ended, .arg = c};
  begin_action(c, ENGINE_READY);
  return c;
}

void engine_checks_free(struct engine_checks *c) {
  if (!c)
    return;

  engine_call_cancel(&c->call);
  free(c->reason);
  free(c);
}

const char *engine_checks_reason(const struct engine_checks *c) {
  return PB_STR(c->reason);
}

bool engine_checks_integrity_passed(const struct engine_checks *c) {
  return c->integrity_passed;
}

/* ---- one command ---- */

static bool may_lose_unlogged_rows(Model__BackupMethod method, const Model__ServiceSpec *spec) {
  const Model__ServiceBackup *written = backup_rules_of(spec).written;
  if (method == MODEL__BACKUP_METHOD__METHOD_DUMP || written->ignore_unlogged_tables)
    return false;
  return method == MODEL__BACKUP_METHOD__METHOD_SNAPSHOT || method == MODEL__BACKUP_METHOD__METHOD_LIVE || !written->n_restore_hook;
}

static struct engine_command command_for(enum engine_action action, Model__BackupMethod method, const Model__ServiceSpec *spec) {
  if (action == ENGINE_CHECK && may_lose_unlogged_rows(method, spec))
    return engine_command(engine_of_service(spec), action, (const char *const[]){"snapshot"}, 1);

  AUTO_FREE const char **directories = xcalloc(spec->n_volumes, sizeof *directories);
  for (size_t i = 0; i < spec->n_volumes; i++)
    directories[i] = PB_STR(spec->volumes[i]->target);

  return engine_command(engine_of_service(spec), action, directories,
                        action == ENGINE_CHECK_DUMPS || action == ENGINE_CHECK_RESTORE ? spec->n_volumes : 0);
}

static void start_command(struct engine_checks *c, const Model__ServiceSpec *spec, const Model__Instance *instance) {
  AUTO(engine_command_fini) struct engine_command command = command_for(c->action, c->method, spec);
  c->ended = engine_call_start(&c->call, instance, &command, 0) < 0;
}

/* ---- verdicts ---- */

static void conclude(struct engine_checks *c, const Model__ServiceSpec *spec, enum engine_verdict verdict, const char *what) {
  c->verdict = verdict;
  if (c->reason && verdict != ENGINE_FAILED)
    return;

  AUTO_FREE char *message = xasprintf("%s: %s", engine_name(engine_of_service(spec)), what);
  free(c->reason);
  c->reason = engine_call_quote(&c->call, api_sandbox_origin(c->controller->ctx->cache, spec->project), message);
}

static void next_action(struct engine_checks *c, const Model__ServiceSpec *spec) {
  c->integrity_passed |= c->action == ENGINE_CHECK;

  if (c->action == ENGINE_CHECK_RESTORE)
    c->verdict = c->reason ? ENGINE_UNCHECKED : ENGINE_PASSED;
  else if (!c->integrity || c->action == ENGINE_CHECK)
    begin_action(c, ENGINE_CHECK_RESTORE);
  else if (c->action == ENGINE_READY && backup_rules_of(spec).method == MODEL__BACKUP_METHOD__METHOD_HOOKS)
    begin_action(c, ENGINE_CHECK_DUMPS);
  else
    begin_action(c, ENGINE_CHECK);
}

/* A server that aborts on a corrupt page kills the command too, so the exit code alone does not tell. */
static bool was_oom_killed(const struct engine_checks *c, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(c->controller->ctx->cache, instance);
  return status && status->oom_killed;
}

static void take_result(struct engine_checks *c, const Model__ServiceSpec *spec, const Model__Instance *instance, int64_t now) {
  int code = c->call.output.exit_code;
  enum engine_action action = c->action;
  c->ended = false;

  if (!c->call.output.has_exit_code && ++c->interruptions <= INTERRUPTIONS_MAX) {
    begin_action(c, ENGINE_READY);
    c->not_before = now + RETRY * c->interruptions;
    return;
  }

  if (c->action == ENGINE_CHECK_RESTORE && code == ENGINE_EXIT_UNABLE)
    conclude(c, spec, ENGINE_UNCHECKED, "restore check warning");
  else if (c->action == ENGINE_CHECK_RESTORE && code == EXIT_FAILURE)
    conclude(c, spec, ENGINE_FAILED, "the data was not loaded");
  else if (!c->call.output.has_exit_code || code == ENGINE_EXIT_UNABLE || code == EXIT_NOT_EXECUTABLE || code == EXIT_NOT_FOUND ||
           (code == EXIT_KILLED && was_oom_killed(c, instance)))
    conclude(c, spec, ENGINE_UNCHECKED, "the database could not be fully checked");
  else if (!code)
    next_action(c, spec);
  else if (c->action != ENGINE_READY)
    conclude(c, spec, ENGINE_FAILED, "the integrity check failed");
  else if (now - c->since > startup_timeout_ms(spec) * NS_PER_MS)
    conclude(c, spec, ENGINE_FAILED, "the server does not accept connections");
  else
    c->not_before = now + RETRY;

  /* A database that cannot be checked may also have ignored the restored files. */
  if (action == ENGINE_CHECK && code == ENGINE_EXIT_UNABLE) {
    c->verdict = ENGINE_PENDING;
    begin_action(c, ENGINE_CHECK_RESTORE);
  }
}

enum engine_verdict engine_checks_advance(struct engine_checks *c, const Model__ServiceSpec *spec, const Model__Instance *instance) {
  int64_t now = loop_now(c->controller->ctx->loop);
  if (c->verdict == ENGINE_PENDING && c->ended)
    take_result(c, spec, instance, now);
  if (c->verdict != ENGINE_PENDING)
    return c->verdict;

  int64_t timeout = !c->integrity || c->action == ENGINE_READY ? 2 * startup_timeout_ms(spec) * NS_PER_MS : CHECK_TIMEOUT;
  if (c->call.running && now - c->since > timeout)
    conclude(c, spec, ENGINE_UNCHECKED, "the check timed out");
  else if (!c->call.running && now >= c->not_before)
    start_command(c, spec, instance);
  return c->verdict;
}
