/* GET /operations, and the cancellation and retry of one. */
#include "common/cleanup.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/operations/operation.h"

static void operation_json(const Model__Operation *operation, struct api_json *json) {
  api_json_str(json, "id", PB_STR(operation->id));
  api_json_str(json, "kind", PB_STR(operation->kind));
  api_json_str(json, "state", operation_state_name(operation->state));
  api_json_str(json, "phase", PB_STR(operation->phase));
  api_json_str(json, "error", PB_STR(operation->error));
  api_json_bool(json, "cancel_requested", operation->cancel_requested);
  api_json_str(json, "by", PB_STR(operation->by));
  api_json_time(json, "created", operation->created_ms);
  api_json_time(json, "ended", operation->ended_ms);

  api_json_object(json, "progress");
  api_json_u64(json, "done", operation_count_steps(operation, OPERATION(SUCCEEDED)));
  api_json_u64(json, "total", operation->n_steps);
  api_json_object_end(json);

  api_json_array(json, "steps");
  for (size_t i = 0; i < operation->n_steps; i++) {
    const Model__OperationStep *step = operation->steps[i];
    api_json_object(json, NULL);
    api_json_str(json, "kind", PB_STR(step->kind));
    api_json_str(json, "subject", PB_STR(step->subject));
    api_json_str(json, "state", operation_state_name(step->state));
    api_json_str(json, "detail", PB_STR(step->detail));
    api_json_bool(json, "blocked", operation_step_is_blocked(step));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

void api_get_operations(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;

  struct api_records all = api_records(&r->api->cache, API_OPERATIONS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "operations");
  for (const Model__Operation *operation; (operation = api_next(&all));) {
    api_json_object(&json, NULL);
    operation_json(operation, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

static const Model__Operation *find(const struct api_request *r, struct err *err) {
  const Model__Operation *operation = api_record(&r->api->cache, API_OPERATIONS, r->param, NULL);
  if (!operation)
    err_set(err, ERR_NOT_FOUND, "operation not found: %s: see `orcactl operations list`", r->param);
  return operation;
}

static void reply(struct api_request *r, int status) {
  struct err err;
  const Model__Operation *operation = find(r, &err);
  if (!operation) {
    api_fail(r, &err);
    return;
  }

  struct api_json json = api_reply_json(r, status);
  operation_json(operation, &json);
  api_reply_end(r);
}

void api_get_operation(struct api_request *r) {
  if (api_requires_all_projects(r))
    reply(r, 200);
}

static void answer_change(struct api_write *w) {
  reply(w->request, 202);
}

static int build_cancel(struct api_write *w, struct storec_txn *txn, struct err *err) {
  api_audit_target(w->request, "", "operation %s", w->request->param);
  const Model__Operation *stored = find(w->request, err);
  if (!stored)
    return -1;
  if (!operation_is_open(stored))
    return err_set(err, ERR_CONFLICT, "operation %s has already ended (%s)", stored->id, operation_state_name(stored->state));

  Model__Operation operation = *stored;
  operation_cancel(&operation);
  operation_put(&w->api->cache, &operation, txn);
  return 0;
}

void api_post_operation_cancel(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_cancel, answer_change, NULL, NULL);
}

/* An operation that runs or has succeeded is left alone, so the request is idempotent. */
static int build_retry(struct api_write *w, struct storec_txn *txn, struct err *err) {
  api_audit_target(w->request, "", "operation %s", w->request->param);
  const Model__Operation *stored = find(w->request, err);
  if (!stored)
    return -1;
  if (stored->state != OPERATION(FAILED) && stored->state != OPERATION(CANCELLED))
    return 1;

  AUTO_PB Model__Operation *operation = api_copy_or_new(stored, &model__operation__descriptor);
  operation_retry(operation, api_now_ms(w->api));
  operation_put(&w->api->cache, operation, txn);
  return 0;
}

void api_post_operation_retry(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_retry, answer_change, NULL, NULL);
}
