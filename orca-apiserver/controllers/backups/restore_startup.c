#include "orca-apiserver/controllers/backups/restore_startup.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/state/dependencies/service_startup.h"

bool restore_startup_applies(const Model__Backup *record) {
  return !record->restore->error && !record->restore->n_lost_volumes && !project_is_sandbox(record->project);
}

/* A volume that another operation has replaced since, such as a revert, no longer counts. */
static bool uses_restored_volume(const struct api_cache *cache, const Model__Backup *record, const Model__ServiceSpec *spec) {
  struct api_records all = volumes_of_project(cache, record->project);

  for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
    bool restored = volume->last_operation && strcmp(PB_STR(volume->last_operation->id), PB_STR(record->restore->operation)) == 0;
    if (restored && !volume_replacement(volume) && spec_uses_volume(spec, volume->name))
      return true;
  }
  return false;
}

/* A database without a probe counts as ready while it still recovers. Returns whether the wait has ended. */
static bool await_database(struct backup_run *run, Model__BackupUse *use, const Model__ServiceSpec *spec, const Model__Instance *instance) {
  if (!instance) {
    api_set_text(&use->start_error, "the database server exited");
    return true;
  }

  if (!run->checks)
    run->checks = engine_checks_new(run->all->controller, false, MODEL__BACKUP_METHOD__METHOD_UNKNOWN);

  enum engine_verdict verdict = engine_checks_advance(run->checks, spec, instance);
  if (verdict == ENGINE_FAILED)
    api_set_text(&use->start_error, engine_checks_reason(run->checks));
  else if (verdict == ENGINE_UNCHECKED)
    backup_use_add_note(use, engine_checks_reason(run->checks));
  return verdict != ENGINE_PENDING;
}

/* Returns whether the wait for this service has ended. */
static bool await_service(struct backup_run *run, Model__Backup *record, const Model__Service *service, const Model__ServiceSpec *spec) {
  const struct controller_context *ctx = run->all->controller->ctx;
  Model__BackupUse *use = record->restore;
  const struct startup_times times = {.created_ms = use->requested_ms,
                                      .operation = use->operation,
                                      .started_ms = use->files_ms,
                                      .now_ms = controller_now_ms(ctx),
                                      .monotonic_ms = controller_monotonic_ms(ctx)};

  struct startup startup = service_startup(ctx->cache, service, times);
  if (startup.result == STARTUP_PENDING)
    return false;
  if (startup.result == STARTUP_READY) {
    bool is_database = strcmp(service->name, record->service) == 0 && engine_of_service(spec);
    return !is_database || await_database(run, use, spec, startup.instance);
  }

  AUTO_FREE char *message = xasprintf("%s/%s %s", service->project, service->name, startup.reason);
  AUTO_FREE char *quoted = with_quoted_output(ctx->cache, ctx->keyring, service->project, message, startup.output);
  if (startup.result == STARTUP_FAILED || startup.attempted)
    api_set_text(&use->start_error, quoted);
  else
    backup_use_add_note(use, quoted);
  return true;
}

static void note_unmounted_volume(const struct api_cache *cache, Model__Backup *record) {
  Model__BackupUse *use = record->restore;
  const Model__ServiceSpec *spec = api_service_spec(cache, api_cache_service(cache, record->project, record->service, NULL));

  for (size_t i = 0; spec && !use->to && i < record->n_volumes; i++) {
    const char *name = record->volumes[i];
    if (spec_uses_volume(spec, name) || (use->volume && strcmp(use->volume, name) != 0))
      continue;

    AUTO_FREE char *note =
        xasprintf("%s/%s no longer mounts the restored volume %s. To restore it into another volume, add `--volume %s --to VOLUME`", record->project,
                  record->service, name, name);
    backup_use_add_note(use, note);
    return;
  }
}

bool restore_startup_advance(struct backup_run *run, Model__Backup *record) {
  const struct controller_context *ctx = run->all->controller->ctx;
  struct api_records all = api_records_of_project(ctx->cache, API_SERVICES, record->project);
  bool pending = false;

  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(ctx->cache, service);
    if (!spec || service->stopped || !service->replicas || !uses_restored_volume(ctx->cache, record, spec))
      continue;
    if (await_service(run, record, service, spec))
      continue;

    snprintf(run->step, sizeof run->step, "starting %s/%s on the restored data", service->project, service->name);
    pending = true;
  }
  if (pending && !record->restore->start_error)
    return false;

  note_unmounted_volume(ctx->cache, record);
  PB_SET(record->restore, ended_ms, controller_now_ms(ctx));
  return true;
}
