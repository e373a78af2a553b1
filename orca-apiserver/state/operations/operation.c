#include "orca-apiserver/state/operations/operation.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/operations/preview_remains.h"

#define DETAIL_MAX 600

/* Two operations that are planned on the same revision get the same ID, so one of them conflicts and is planned again. */
Model__Operation *operation_new(const struct api_cache *cache, const char *kind, const char *by, int64_t now_ms) {
  Model__Operation *operation = pb_new(&model__operation__descriptor);
  operation->id = xasprintf("%s-%" PRIu64, kind, cache->revision);
  operation->kind = xstrdup(kind);
  operation->by = xstrdup(by);

  PB_SET(operation, created_ms, now_ms);
  PB_SET(operation, attempt_ms, now_ms);
  PB_SET(operation, created_revision, cache->revision);
  return operation;
}

void operation_put(const struct api_cache *cache, const Model__Operation *operation, struct storec_txn *txn) {
  uint64_t mod;
  api_record(cache, API_OPERATIONS, operation->id, &mod);
  api_put(txn, API_OPERATIONS, operation->id, mod, &operation->base);
}

const Model__Operation *operation_newest(const struct api_cache *cache, const char *kind) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  const Model__Operation *newest = NULL;

  for (const Model__Operation *operation; (operation = api_next(&all));)
    if (strcmp(PB_STR(operation->kind), kind) == 0 && (!newest || operation->created_revision > newest->created_revision))
      newest = operation;
  return newest;
}

bool operation_is(const Model__Operation *operation, const char *kind) {
  return strcmp(PB_STR(operation->kind), kind) == 0;
}

const Model__Operation *operation_running(const struct api_cache *cache, const char *kind, const char *subject) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *operation; (operation = api_next(&all));)
    if (operation->state == OPERATION(RUNNING) && operation_is(operation, kind) && strcmp(PB_STR(operation->subject), subject) == 0)
      return operation;
  return NULL;
}

bool operation_has_expired(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms) {
  /* Only its record can resume a failed recovery. */
  bool is_recovery = operation_is(operation, OPERATION_RESTORE_CLUSTER);
  if (operation->state == OPERATION(RUNNING) || (is_recovery && operation_is_open(operation)))
    return false;
  if (preview_remains_of_masking(cache, operation).exist)
    return false;
  if (now_ms - operation->ended_ms > OPERATION_KEPT_MS)
    return true;

  size_t newer = 0;
  struct api_records all = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *other; (other = api_next(&all));)
    newer += other->ended_ms > operation->ended_ms && strcmp(operation_project(other), operation_project(operation)) == 0;
  return !is_recovery && newer >= OPERATIONS_KEPT;
}

int operation_check_capacity(const struct api_cache *cache, const Model__Operation *operation, struct err *err) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  size_t running = 0;
  for (const Model__Operation *other; (other = api_next(&all));)
    running += other->state == OPERATION(RUNNING) && strcmp(operation_project(other), operation_project(operation)) == 0;

  if (running >= OPERATIONS_RUNNING_MAX)
    return err_set(err, ERR_CONFLICT, "%u operations are already running: wait for one of those in `orcactl operations list`",
                   OPERATIONS_RUNNING_MAX);
  return 0;
}

void operation_add_project(Model__Operation *operation, const char *project) {
  size_t capacity = operation->n_projects;
  if (!names_contain(operation->projects, operation->n_projects, project))
    ARRAY_PUSH(operation->projects, operation->n_projects, capacity) = xstrdup(project);
}

const char *operation_project(const Model__Operation *operation) {
  return operation->n_projects == 1 ? operation->projects[0] : "";
}

bool operation_error_is_cancellation(const char *error) {
  return strncmp(PB_STR(error), OPERATION_CANCELLED_BY, strlen(OPERATION_CANCELLED_BY)) == 0;
}

const char *operation_state_name(Model__OperationState state) {
  static const char *const names[] = {"running", "succeeded", "failed", "cancelled"};
  return (size_t)state < sizeof names / sizeof *names ? names[state] : "unknown";
}

void operation_set_phase(Model__Operation *operation, const char *phase, int64_t now_ms) {
  api_set_text(&operation->phase, phase);
  PB_SET(operation, phase_ms, now_ms);
}

void operation_end(Model__Operation *operation, Model__OperationState state, const char *error, int64_t now_ms) {
  assert(operation->state == OPERATION(RUNNING) && state != OPERATION(RUNNING));
  PB_SET(operation, state, state);
  PB_SET(operation, ended_ms, now_ms);
  api_set_text(&operation->error, error);

  for (size_t i = 0; i < operation->n_steps; i++)
    if (operation->steps[i]->state == OPERATION(RUNNING))
      PB_SET(operation->steps[i], state, state);
}

void operation_fail(Model__Operation *operation, const char *fmt, ...) {
  if (operation->failing)
    return;

  char error[OPERATION_ERROR_MAX];
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(error, sizeof error, fmt, args);
  va_end(args);

  PB_SET(operation, failing, true);
  api_set_text(&operation->error, error);
}

void operation_end_cleanup(Model__Operation *operation, int64_t now_ms) {
  AUTO_FREE char *error = operation->failing ? TAKE(operation->error) : NULL;
  operation_end(operation, operation->failing ? OPERATION(FAILED) : OPERATION(CANCELLED), error, now_ms);
}

void operation_retry(Model__Operation *operation, int64_t now_ms) {
  assert(operation->state == OPERATION(FAILED) || operation->state == OPERATION(CANCELLED));
  PB_SET(operation, state, OPERATION(RUNNING));
  PB_SET(operation, attempt_ms, now_ms);
  PB_SET(operation, ended_ms, 0);
  PB_SET(operation, cancel_requested, false);
  api_set_text(&operation->error, NULL);
  operation_set_phase(operation, NULL, now_ms);

  for (size_t i = 0; i < operation->n_steps; i++) {
    Model__OperationStep *step = operation->steps[i];
    if (step->state == OPERATION(SUCCEEDED))
      continue;
    PB_SET(step, state, OPERATION(RUNNING));
    PB_SET(step, started_ms, 0);
    api_set_text(&step->detail, NULL);
  }
}

bool operation_is_open(const Model__Operation *operation) {
  return operation->state != OPERATION(SUCCEEDED) && operation->state != OPERATION(CANCELLED);
}

void operation_cancel(Model__Operation *operation) {
  assert(operation_is_open(operation));
  PB_SET(operation, cancel_requested, true);
  if (operation->state == OPERATION(FAILED))
    PB_SET(operation, state, OPERATION(CANCELLED));
}

bool operation_step_is_blocked(const Model__OperationStep *step) {
  return step->state == OPERATION(RUNNING) && strncmp(PB_STR(step->detail), STEP_BLOCKED, strlen(STEP_BLOCKED)) == 0;
}

Model__OperationStep *operation_find_step(const Model__Operation *operation, const char *kind, const char *subject) {
  for (size_t i = 0; i < operation->n_steps; i++)
    if (strcmp(PB_STR(operation->steps[i]->kind), kind) == 0 && strcmp(PB_STR(operation->steps[i]->subject), subject) == 0)
      return operation->steps[i];
  return NULL;
}

Model__OperationStep *operation_add_step(Model__Operation *operation, const char *kind, const char *subject) {
  Model__OperationStep *step = operation_find_step(operation, kind, subject);
  if (step)
    return step;

  step = pb_new(&model__operation_step__descriptor);
  step->kind = xstrdup(kind);
  step->subject = xstrdup(subject);

  size_t capacity = operation->n_steps;
  ARRAY_PUSH(operation->steps, operation->n_steps, capacity) = step;
  return step;
}

size_t operation_count_steps(const Model__Operation *operation, Model__OperationState state) {
  size_t count = 0;
  for (size_t i = 0; i < operation->n_steps; i++)
    count += operation->steps[i]->state == state;
  return count;
}

void operation_set_step(Model__OperationStep *step, Model__OperationState state, const char *fmt, ...) {
  char detail[DETAIL_MAX];
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(detail, sizeof detail, fmt, args);
  va_end(args);

  PB_SET(step, state, state);
  api_set_text(&step->detail, detail);
}
