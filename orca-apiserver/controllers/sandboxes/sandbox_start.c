/* The phase STARTING: restores, starts and awaits one service or job after the other. */
#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/controllers/sandboxes/sandbox_step.h"
#include "orca-apiserver/state/backups/backup_restore.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/dependencies/service_startup.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

#define UNPLACED_MS 30000

static void fail_startup(const struct step *s, const char *service, const struct startup *startup) {
  AUTO_FREE char *message = xasprintf("%s %s", service, startup->reason);
  AUTO_FREE char *error = with_quoted_output(s->ctx->cache, s->ctx->keyring, s->sandbox->origin, message, startup->output);
  sandbox_fail(s, startup_blames_data(startup) ? service : NULL, error);
}

/* ---- restoring a backup ---- */

static const Model__Backup *backup_in(const struct api_cache *cache, const char *project, const Model__SandboxService *entry) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, project, entry->name, entry->backup);
  return api_record_at(cache, API_BACKUPS, key, NULL);
}

/* The backup controller restores the sandbox's copy of the record like any other backup. */
static void request_restore(const struct step *s, const Model__SandboxService *entry) {
  const Model__Backup *original = backup_in(s->ctx->cache, s->sandbox->origin, entry);
  if (!original || !backup_is_restorable(original)) {
    sandbox_fail(s, NULL, "a backup that the sandbox needs has expired");
    return;
  }

  Model__BackupUse restore = MODEL__BACKUP_USE__INIT;
  restore.by = s->sandbox->owner;
  restore.node = PB_BORROW(sandbox_node_of(s->sandbox, entry));
  PB_SET(&restore, requested_ms, s->now_ms);
  PB_SET(&restore, stop, true);

  Model__Backup copy = *original;
  copy.project = s->project->name;
  copy.slot = NULL;
  copy.verify = NULL;
  copy.restore = &restore;

  char key[KEY_MAX];
  backup_key(&copy, key);
  api_put_at(s->txn, key, 0, &copy.base);
}

static void watch_loader(const struct step *s, const Model__Service *service, const Model__BackupUse *restore) {
  struct volume_group group;
  if (restore->loading || !volume_group_find(s->ctx->cache, s->project->name, PB_STR(restore->operation), &group))
    return;
  if (group.operation->phase != MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD)
    return;

  const struct startup_times times = {.started_ms = group.operation->since_ms, .now_ms = s->now_ms, .monotonic_ms = controller_monotonic_ms(s->ctx)};
  struct startup loader = loader_startup(s->ctx->cache, service, times);
  if (loader.result == STARTUP_BLOCKED)
    fail_startup(s, service->name, &loader);
}

/* Returns whether the service's volumes are restored. */
static bool advance_restore(const struct step *s, const Model__SandboxService *entry, const Model__Service *service) {
  const Model__Backup *copy = backup_in(s->ctx->cache, s->project->name, entry);
  if (!copy) {
    request_restore(s, entry);
    return false;
  }
  if (backup_use_is_open(copy->restore)) {
    watch_loader(s, service, copy->restore);
    return false;
  }
  if (!*PB_STR(copy->restore->error))
    return true;

  AUTO_FREE char *error = xasprintf("the restore of %s failed: %s", entry->name, copy->restore->error);
  sandbox_fail(s, copy->restore->attempts ? entry->name : NULL, error);
  return false;
}

/* ---- jobs and release commands ---- */

/* A run in a sandbox has no effects that the user must check. */
static void fail_run(const struct step *s, const Model__ServiceSpec *spec, const Model__JobRun *run, bool blames_service) {
  const char *reason = run && *PB_STR(run->reason) ? run->reason : "it has no running container";
  AUTO_FREE char *message = xasprintf("%s %s %s (%.*s)", spec->job ? "job" : "the release command of", spec->name,
                                      blames_service ? "failed" : "could not be run", job_reason_cause_length(reason), reason);
  AUTO_FREE char *error =
      with_quoted_output(s->ctx->cache, s->ctx->keyring, s->sandbox->origin, message, run ? run->last_lines : (ProtobufCBinaryData){0});
  sandbox_fail(s, blames_service ? spec->name : NULL, error);
}

static bool is_stuck(const struct step *s, const Model__ServiceSpec *spec, const Model__JobRun *run, int64_t requested_ms) {
  if (run && (run->state != MODEL__RUN_STATE__RUN_PENDING || run->has_exit_code))
    return false;

  const Model__Instance *instance = run ? api_cache_instance(s->ctx->cache, spec->project, spec->name, run->instance) : NULL;
  bool is_unplaced = instance && !*PB_STR(instance->node);
  return s->now_ms - requested_ms > (is_unplaced ? UNPLACED_MS : startup_timeout_ms(spec));
}

/* Returns the run once it has succeeded. */
static const Model__JobRun *await_run(const struct step *s, const Model__ServiceSpec *spec, int64_t requested_ms) {
  const Model__JobRun *run = api_last_run(s->ctx->cache, spec->project, spec->name, false);
  if (run && run->state == MODEL__RUN_STATE__RUN_SUCCEEDED)
    return run;

  if (run && api_run_is_final(s->ctx->cache, run))
    fail_run(s, spec, run, run->has_exit_code || run->state == MODEL__RUN_STATE__RUN_TIMED_OUT);
  else if (is_stuck(s, spec, run, requested_ms))
    fail_run(s, spec, run, false);
  return NULL;
}

/* Returns whether the job has succeeded. */
static bool advance_job(const struct step *s, const Model__ServiceSpec *spec) {
  uint64_t mod;
  const Model__Job *job = api_cache_job(s->ctx->cache, spec->project, spec->name, &mod);
  if (!job) {
    sandbox_fail(s, NULL, "a sandbox job was removed");
    return false;
  }
  if (job->requested)
    return await_run(s, spec, job->updated_ms) != NULL;

  char key[KEY_MAX];
  Model__Job requested = *job;
  PB_SET(&requested, requested, 1);
  PB_SET(&requested, updated_ms, s->now_ms);
  key_service(key, KEY_JOBS, job->project, job->name);
  api_put_at(s->txn, key, mod, &requested.base);
  return false;
}

/* ---- services ---- */

/* A server that recovers from a snapshot opens its port long before it accepts clients. A verification runs these checks itself. */
static bool await_database(const struct step *s, const Model__ServiceSpec *spec, const Model__Instance *instance, bool has_data) {
  if (!s->sandbox->operation || !instance || !engine_of_service(spec))
    return true;

  struct engine_checks *checks = database_checks_of(s->checks, instance);
  enum engine_verdict verdict = engine_checks_advance(checks, spec, instance);
  if (verdict != ENGINE_FAILED || !has_data)
    return verdict != ENGINE_PENDING;

  AUTO_FREE char *error = xasprintf("%s: %s", spec->name, engine_checks_reason(checks));
  sandbox_fail(s, spec->name, error);
  return false;
}

/* Returns whether the service is ready. */
static bool advance_service(const struct step *s, const Model__SandboxService *entry, const Model__ServiceSpec *spec) {
  uint64_t mod;
  const Model__Service *service = api_cache_service(s->ctx->cache, s->project->name, entry->name, &mod);
  if (!service || !spec) {
    sandbox_fail(s, NULL, "a sandbox service was removed");
    return false;
  }
  if (entry->backup && !advance_restore(s, entry, service))
    return false;

  if (service->stopped) {
    Model__Service started = *service;
    PB_SET(&started, stopped, false);
    PB_SET(&started, updated_ms, s->now_ms);
    api_put_service(s->txn, mod, &started);
    return false;
  }

  const Model__JobRun *release = spec->release ? await_run(s, spec, service->updated_ms) : NULL;
  if (spec->release && !release)
    return false;

  /* An operation checks the services again when it uses them. */
  const struct startup_times times = {.started_ms = release ? release->ended_ms : service->updated_ms,
                                      .now_ms = s->now_ms,
                                      .monotonic_ms = controller_monotonic_ms(s->ctx),
                                      .trusts_probe = s->sandbox->operation != NULL};
  struct startup startup = service_startup(s->ctx->cache, service, times);
  if (startup.result == STARTUP_READY)
    return await_database(s, spec, startup.instance, entry->backup || entry->from_snapshot);

  if (startup.result != STARTUP_PENDING)
    fail_startup(s, entry->name, &startup);
  return false;
}

void sandbox_advance_start(const struct step *s) {
  assert(s->sandbox->ready < s->sandbox->n_services);
  const Model__SandboxService *entry = s->sandbox->services[s->sandbox->ready];
  const Model__ServiceSpec *spec = sandbox_spec_of(s->ctx->cache, s->project->name, entry->name);
  if (!node_can_work(s->ctx->cache, sandbox_node_of(s->sandbox, entry)))
    return;

  bool is_done = spec && spec->job ? advance_job(s, spec) : advance_service(s, entry, spec);
  if (!is_done)
    return;

  Model__Sandbox changed = *s->sandbox;
  PB_SET(&changed, ready, s->sandbox->ready + 1);
  PB_SET(&changed, since_ms, s->now_ms);
  if (changed.ready == changed.n_services)
    PB_SET(&changed, phase, PHASE(RUNNING));
  sandbox_put(s->ctx->cache, s->project, &changed, s->txn);
}
