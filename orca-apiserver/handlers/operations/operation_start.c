#include "orca-apiserver/handlers/operations/operation_start.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/operation_view.h"

struct start {
  const char *kind;
  operation_plan_fn *plan;
  json_t *body;
  char *id;
};

/* An unreachable master counts, because it could return and become the leader. */
int operations_check_supported(const struct api_cache *cache, struct err *err) {
  struct api_records masters = api_records(cache, API_MASTERS);

  for (const Model__Master *master; (master = api_next(&masters));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, master->name);
    if (status && status->version && !node_has_feature_level(cache, master->name, FEATURE_LEVEL_OPERATIONS))
      return err_set(err, ERR_CONFLICT, "master %s runs an earlier release, which cannot run this operation: finish `orcactl update` first",
                     master->name);
  }
  return 0;
}

int operation_conflict(const struct api_request *r, const Model__Operation *running, const char *subject, struct err *err) {
  if (!operation_is_visible(&r->api->cache, running, &r->who))
    return err_set(err, ERR_CONFLICT, "%s is in use by another operation: retry when it has finished", subject);
  return err_set(err, ERR_CONFLICT, "%s is in use by operation %s: wait for it with `orcactl operations follow %s`, or cancel it", subject,
                 running->id, running->id);
}

int operation_check_keys(const json_t *body, const char *const *keys, struct err *err) {
  AUTO_BUF struct buf names = BUF_INIT(256);
  size_t known = 0;
  for (; *keys; keys++) {
    known += json_object_get(body, *keys) != NULL;
    buf_printf(&names, "%s%s", names.len ? ", " : "", *keys);
  }

  if (json_is_object(body) && json_object_size(body) == known)
    return 0;
  return err_set(err, ERR_INVALID, "body: expected an object with no other keys than %s", buf_str(&names));
}

int operation_store_new(struct api_request *r, Model__Operation *operation, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the cluster is on hold after a restore: run `orcactl backup restore --all` to continue the recovery");
  if (operations_check_supported(cache, err) < 0 || operation_check_capacity(cache, operation, err) < 0)
    return -1;

  /* Two requests must not both find that nothing is running. */
  api_serialize_spec_change(r->api, txn);
  operation_set_caller(operation, &r->who);
  api_put(txn, API_OPERATIONS, operation->id, 0, &operation->base);
  api_service_event(r->api, txn, r, "operation.started", operation_project(operation), "", "operation %s started", operation->id);
  return 0;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct start *start = w->ctx;
  struct api_request *r = w->request;
  const struct api_cache *cache = &w->api->cache;

  AUTO_PB Model__Operation *operation = operation_new(cache, start->kind, r->who.name, api_now_ms(w->api));
  const Model__Operation *running = NULL;
  if (start->plan(r, start->body, operation, &running, err) < 0)
    return -1;

  if (running && (running->cancel_requested || running->failing || !operation_is_visible(cache, running, &r->who)))
    return operation_conflict(r, running, *PB_STR(running->subject) ? running->subject : "a backup", err);
  api_set_text(&start->id, running ? running->id : operation->id);
  if (running)
    return 1;

  api_audit_target(r, operation_project(operation), "operation %s %s", operation->id, PB_STR(operation->subject));
  return operation_store_new(r, operation, txn, err);
}

void operation_reply_started(struct api_request *r, const char *id) {
  const Model__Operation *operation = api_record(&r->api->cache, API_OPERATIONS, id, NULL);
  if (!operation) {
    api_fail_with(r, ERR_UNAVAILABLE, "operation %s was stored, but this master is behind: see `orcactl operations list`", id);
    return;
  }

  struct api_json json = api_reply_json(r, 202);
  operation_json(operation, &json);
  api_reply_end(r);
}

static void answer(struct api_write *w) {
  const struct start *start = w->ctx;
  operation_reply_started(w->request, start->id);
}

static void free_start(void *ctx) {
  struct start *start = ctx;
  json_decref(start->body);
  free(start->id);
  free(start);
}

void operation_start(struct api_request *r, const char *kind, operation_plan_fn *plan) {
  const struct start start = {.kind = kind, .plan = plan, .body = json_incref(r->json)};
  api_write_start(r, build, answer, xmemdup(&start, sizeof start), free_start);
}
