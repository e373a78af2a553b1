/* Decides whether a service of a recovered cluster is ready. */
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/controllers/operations/restore_steps.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/kept_images.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/role_view.h"

#define CRASHES_MAX 4u

/* The restored state has the instances as they were before the loss. A status counts once the node has rewritten it, or has measured the container.
 */
static bool is_observed(const struct operation_round *round, const Model__Instance *instance) {
  char key[KEY_MAX];
  uint64_t mod;
  key_numbered(key, KEY_INSTANCE_STATUS, instance->project, instance->service, instance->number);
  api_record_at(round->cache, API_INSTANCE_STATUS, key, &mod);

  return mod > round->operation->created_revision || api_stats_instance(round->stats, instance->project, instance->service, instance->number);
}

static bool counts_as_ready(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  return status && status->ready && instance->desired == MODEL__DESIRED__DESIRED_RUN && !api_instance_is_missed(cache, instance);
}

static bool uses_superseded_volume(const struct api_view *view) {
  struct api_records volumes = volumes_of_project(view->cache, view->service->project);

  for (const Model__VolumeRecord *volume; view->spec && (volume = api_next(&volumes));)
    if (volume_is_superseded(volume) && spec_uses_volume(view->spec, volume->name))
      return true;
  return false;
}

static bool is_ready(const struct operation_round *round, const struct api_view *view) {
  if (uses_superseded_volume(view)) /* its instance runs until the scheduler stops it */
    return false;
  if (view->ready + view->completed < view->replicas || role_vacant_since(round->cache, view->service))
    return false;

  for (size_t i = 0; i < view->instance_count; i++) {
    const Model__Instance *instance = API_MSG(&view->instances[i], Model__Instance);
    if (counts_as_ready(round->cache, instance) && !is_observed(round, instance))
      return false;
  }
  return true;
}

static bool lacks_volume(const struct api_view *view, Model__OperationStep *step) {
  struct api_records volumes = volumes_of_project(view->cache, view->service->project);

  for (const Model__VolumeRecord *volume; view->spec && (volume = api_next(&volumes));) {
    bool settled = volume->state == MODEL__VOLUME_STATE__VOLUME_LOST || volume->state == MODEL__VOLUME_STATE__VOLUME_READY;
    bool unused_slot = volume->member > view->replicas || volume_has_outlived_node(view->cache, volume);
    bool has_data = volume_is_reachable(view->cache, volume) && !volume_awaits_choice(volume);
    if (!settled || unused_slot || !spec_uses_volume(view->spec, volume->name) || has_data)
      continue;

    char id[VOLUME_ID_MAX];
    volume_record_id(id, volume);
    if (volume_awaits_choice(volume))
      operation_set_step(step, OPERATION(RUNNING), "its volume %s needs your choice: run `orcactl status` for the options", id);
    else
      operation_set_step(step, OPERATION(RUNNING), "no reachable node has its volume %s: run `orcactl status` for recovery options", id);
    return true;
  }
  return false;
}

/* An image with a repository is rebuilt automatically. */
static bool lacks_image(const struct api_view *view, Model__OperationStep *step) {
  const Model__Revision *revision = api_cache_revision(view->cache, view->service->project, view->service->name, view->revision);

  for (size_t i = 0; view->spec && i <= view->spec->n_containers; i++) {
    const char *id = revision_image_id(view->cache, revision, i);
    const Model__ImageCopies *copies = id ? image_copies_get(view->cache, id) : NULL;
    if (!copies || image_source(view->cache, copies, "") || (!i && view->spec->build && *PB_STR(view->spec->build->repo)))
      continue;

    char remedy[IMAGE_REMEDY_MAX];
    kept_image_remedy(&(struct kept_image){.revision = revision, .container = i}, remedy);
    operation_set_step(step, OPERATION(RUNNING), "its image is lost: run %s", remedy);
    return true;
  }
  return false;
}

enum restored_service restore_service_judge(const struct operation_round *round, const struct api_view *view, Model__OperationStep *step) {
  if (view->restarts < step->restarts) /* instances were replaced */
    PB_SET(step, restarts, view->restarts);

  if (is_ready(round, view)) {
    operation_set_step(step, OPERATION(RUNNING), "starting");
    return RESTORED_READY;
  }
  if (lacks_volume(view, step) || lacks_image(view, step))
    return RESTORED_BROKEN;

  /* A crash loop that began before this step is reported at its next crash, but gets as many restarts as a new one. */
  bool exhausted = view->restarts >= step->restarts + (uint64_t)CRASHES_MAX;
  bool unplaced = *view->lost || strcmp(view->status, "pending") == 0;
  bool still_crashing = !unplaced && view->restarts >= CRASHES_MAX && view->restarts > step->restarts;
  if ((exhausted || still_crashing) && view->running < view->replicas) {
    operation_set_step(step, OPERATION(FAILED), "crash-looping: see `orcactl logs %s`", step->subject);
    return exhausted ? RESTORED_BROKEN : RESTORED_STARTING;
  }
  if (view->has_ended || strcmp(view->status, "failed") == 0) {
    operation_set_step(step, OPERATION(FAILED), "failed: %s", view->last_error);
    return RESTORED_BROKEN;
  }

  if (*view->lost) {
    operation_set_step(step, OPERATION(RUNNING), STEP_BLOCKED ": %s. Remove lost servers with `orcactl node rm` or `orcactl master rm`", view->lost);
    return RESTORED_UNPLACED;
  }
  if (strcmp(view->status, "pending") == 0) {
    operation_set_step(step, OPERATION(RUNNING), STEP_BLOCKED ": %s", view->last_error);
    return RESTORED_UNPLACED;
  }

  operation_set_step(step, OPERATION(RUNNING), "starting%s%s", *view->last_error ? ": " : "", view->last_error);
  return RESTORED_STARTING;
}

/* A database that was reset or newly deployed is meant to start empty. */
static bool is_restored_database(const struct operation_round *round, const Model__ServiceSpec *spec) {
  const Model__Volume *data = backup_rules_of(spec).data;
  const Model__VolumeRecord *volume = data ? volume_get(round->cache, spec->project, data->source, "", NULL) : NULL;

  return volume && volume->last_operation && volume->last_operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_RESTORE &&
         recovery_volume_is_new(round->operation, volume);
}

enum restored_service restore_service_confirm(const struct operation_round *round, const struct api_view *view, Model__OperationStep *step) {
  const char *warning = NULL;

  for (size_t i = 0; i < view->instance_count; i++) {
    const Model__Instance *instance = API_MSG(&view->instances[i], Model__Instance);
    const Model__ServiceSpec *spec = api_spec(round->cache, instance->project, instance->service, instance->revision);
    if (!is_restored_database(round, spec) || instance->job || !counts_as_ready(round->cache, instance))
      continue;

    struct engine_checks *checks = database_checks_of(round->checks, instance);
    switch (engine_checks_advance(checks, spec, instance)) {
    case ENGINE_PENDING:
      operation_set_step(step, OPERATION(RUNNING), "starting: the database does not accept connections yet");
      return RESTORED_STARTING;
    case ENGINE_FAILED:
      operation_set_step(step, OPERATION(FAILED), "failed: %s", engine_checks_reason(checks));
      return RESTORED_BROKEN;
    case ENGINE_UNCHECKED:
      warning = engine_checks_reason(checks);
      break;
    case ENGINE_PASSED:
      break;
    }
  }

  operation_set_step(step, OPERATION(SUCCEEDED), "ready%s%s", warning ? ". Warning: " : "", PB_STR(warning));
  return RESTORED_READY;
}
