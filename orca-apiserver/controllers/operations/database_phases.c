#include "orca-apiserver/controllers/operations/database_phases.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/views/status_view.h"

#define WAIT_MS (INT64_C(5) * 60 * 1000)

/* ---- phases ---- */

bool phase_is(const struct operation_round *round, const char *phase) {
  return strcmp(PB_STR(round->operation->phase), phase) == 0;
}

static size_t current_index(const struct operation_round *round) {
  size_t i = 0;
  while (i < round->operation->n_steps && !phase_is(round, PB_STR(round->operation->steps[i]->kind)))
    i++;

  assert(i < round->operation->n_steps);
  return i;
}

void phase_complete(const struct operation_round *round, const char *fmt, ...) {
  char detail[OPERATION_ERROR_MAX];
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(detail, sizeof detail, fmt, args);
  va_end(args);

  Model__Operation *operation = round->operation;
  size_t index = current_index(round);
  operation_set_step(operation->steps[index], OPERATION(SUCCEEDED), "%s", detail);

  if (index + 1 < operation->n_steps)
    operation_set_phase(operation, operation->steps[index + 1]->kind, round->now_ms);
  else
    operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
}

void phase_report(const struct operation_round *round, const char *detail) {
  operation_set_step(round->operation->steps[current_index(round)], OPERATION(RUNNING), "%s", detail);
}

void phase_wait(const struct operation_round *round, const char *reason) {
  phase_report(round, reason);
  if (round->took_over) /* nothing could progress without a leader */
    PB_SET(round->operation, phase_ms, round->now_ms);

  if (round->now_ms - round->operation->phase_ms > WAIT_MS)
    operation_fail(round->operation, "timed out in phase %s: %s", round->operation->phase, reason);
}

bool phase_await(const struct operation_round *round, const struct task_result *task, const char *activity) {
  if (task->state == TASK_FAILED)
    operation_fail(round->operation, "%s", task->error);
  else if (task->state != TASK_SUCCEEDED)
    phase_wait(round, *task->error ? task->error : activity);
  return task->state == TASK_SUCCEEDED;
}

void phase_repeat_from(const struct operation_round *round, const char *phase, const char *reason) {
  size_t last = current_index(round);
  operation_set_phase(round->operation, phase, round->now_ms);

  for (size_t i = current_index(round); i < last; i++)
    operation_set_step(round->operation->steps[i], OPERATION(RUNNING), "%s", "");
  operation_set_step(round->operation->steps[last], OPERATION(RUNNING), "starting again: %s", reason);
}

bool phase_begin_cleanup(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  if (phase_is(round, OPERATION_PHASE_CLEANUP))
    return true;

  Model__OperationStep *interrupted = operation->steps[current_index(round)];
  PB_SET(interrupted, state, operation->failing ? OPERATION(FAILED) : OPERATION(CANCELLED));
  for (size_t i = current_index(round) + 1; i < operation->n_steps; i++)
    PB_SET(operation->steps[i], state, OPERATION(CANCELLED));

  operation_add_step(operation, OPERATION_PHASE_CLEANUP, operation->subject);
  operation_set_phase(operation, OPERATION_PHASE_CLEANUP, round->now_ms);
  return false;
}

void phase_end_cleanup(const struct operation_round *round, const char *result, bool is_complete) {
  Model__Operation *operation = round->operation;
  operation_set_step(operation->steps[current_index(round)], is_complete ? OPERATION(SUCCEEDED) : OPERATION(FAILED), "%s", result);

  if (!is_complete)
    operation_fail(operation, "cancelled: %s", result);
  operation_end_cleanup(operation, round->now_ms);
}

/* ---- services and volumes ---- */

void service_put(const struct operation_round *round, Model__Service *changed, const char *event, const char *what) {
  uint64_t mod;
  api_cache_service(round->cache, changed->project, changed->name, &mod);
  PB_SET(changed, updated_ms, round->now_ms);

  api_put_service(round->txn, mod, changed);
  writer_service_event(round->writer, round->txn, round->operation->by, event, changed->project, changed->name, "%s by operation %s", what,
                       round->operation->id);
}

bool service_has_instances(const struct api_cache *cache, const char *id) {
  AUTO_FREE char *project = database_project(id);
  return api_records_of(cache, API_INSTANCES, project, id + strlen(project) + 1).count > 0;
}

static void purge(const struct operation_round *round, const Model__Service *service) {
  char key[KEY_MAX];
  uint64_t mod;
  api_cache_service(round->cache, service->project, service->name, &mod);
  key_service(key, KEY_SERVICES, service->project, service->name);

  /* It is not kept among the removed services, so that `orcactl undo` does not start it on a volume that is in use or deleted. */
  api_put_at(round->txn, key, mod, NULL);
  api_gc_purge_revisions(round->cache, service->project, service->name, round->txn);
  writer_serialize_spec_change(round->writer, round->txn);
  writer_service_event(round->writer, round->txn, round->operation->by, "service.removed", service->project, service->name, "deleted by operation %s",
                       round->operation->id);
}

bool service_remove(const struct operation_round *round, const char *id) {
  const Model__Service *service = database_service(round->cache, id);
  if (!service)
    return !service_has_instances(round->cache, id);

  if (!service->stopped) {
    Model__Service stopped = *service; /* shares its parts */
    PB_SET(&stopped, stopped, true);
    service_put(round, &stopped, "service.stopped", "stopped");
  } else if (!service_has_instances(round->cache, id)) {
    purge(round, service);
  }
  return false;
}

static int remove_volume(const struct operation_round *round, const Model__VolumeRecord *volume, struct err *err) {
  struct volume_edit edit = volume_edit_begin(round->writer, round->txn, round->operation->by);
  int rc = volume_remove(&edit, volume, 0, err);
  volume_edit_end(&edit);

  if (rc == 0)
    writer_serialize_spec_change(round->writer, round->txn);
  return rc;
}

bool new_volume_remove(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  AUTO_FREE char *project = database_project(work->target);
  struct api_records all = volumes_of_project(round->cache, project);

  for (const Model__VolumeRecord *volume; work->owns_volume && (volume = api_next(&all));) {
    /* A volume that another service has started to use is no longer the operation's. */
    if (!volume_needs_removal(volume) || strcmp(volume->name, work->new_volume) != 0 || *volume_first_user(round->cache, volume))
      continue;

    struct err err;
    phase_report(round, remove_volume(round, volume, &err) < 0 ? err.msg : "deleting the new volume");
    return false;
  }
  return true;
}

/* ---- deploys ---- */

static const Model__Deploy *newest_deploy(const struct api_cache *cache, const Model__Service *service) {
  const Model__Deploy *newest = NULL;
  struct api_records all = api_records(cache, API_DEPLOYS);

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    const Model__DeployedService *entry = deploy_find_service(deploy, service->project, service->name);
    if (entry && entry->revision == service->revision && entry->created_ms == service->created_ms && (!newest || deploy->order > newest->order))
      newest = deploy;
  }
  return newest;
}

/* An instance that has crashed or gone may have been ready while no master was watching. */
void service_note_writes(const struct operation_round *round, const Model__Service *service) {
  struct api_records all = api_records_of(round->cache, API_INSTANCES, service->project, service->name);
  const Model__Rollout *rollout = api_cache_rollout(round->cache, service->project, service->name);
  bool was_ready = round->took_over && rollout_is_reverted(rollout);

  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(round->cache, instance);
    if (instance->revision == service->revision && status)
      was_ready |= status->ready || status->n_roles || (round->took_over && status->restarts);
  }

  if (was_ready)
    PB_SET(round->operation->database, was_ready, true);
}

enum rollout_verdict service_await(const struct operation_round *round, const Model__Service *service, char **ret_error) {
  Model__DatabaseWork *work = round->operation->database;
  struct api_view view;
  api_view(round->cache, round->stats, service, &view);

  service_note_writes(round, service);

  const Model__Deploy *deploy = newest_deploy(round->cache, service);
  if (deploy)
    api_set_text(&work->deploy, deploy->id);
  if (deploy && deploy_is_open(deploy))
    return VERDICT_PENDING;

  const Model__DeployedService *entry = deploy ? deploy_find_service(deploy, service->project, service->name) : NULL;
  bool is_ready = !service->stopped && view.revision == service->revision && view.target_ready >= view.replicas;
  if (is_ready || (entry && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED))
    return VERDICT_READY;

  const char *reason = entry && *PB_STR(entry->reason) ? entry->reason : view.status;
  AUTO_FREE char *message = xasprintf("%s/%s did not become ready: %s", service->project, service->name, reason);
  *ret_error = task_quote(round->tasks, service->project, message, api_failed_output(round->cache, service->project, service->name));
  return VERDICT_FAILED;
}
