/* GET /operations, and the cancellation and retry of one. */
#include "common/cleanup.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/controllers/backups/backups.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/operation_adapters.h"
#include "orca-apiserver/views/operation_view.h"

#define ADAPTED_LISTED_MS (INT64_C(3600) * 1000) /* builds and backups have their own lists for older ones */

static bool progress_of_backup(void *arg, const Model__Backup *backup, struct backup_progress *ret) {
  const struct api *api = arg;
  return backups_progress(&api->controllers, backup, ret);
}

static struct operation_sources sources_of(struct api *api) {
  return (struct operation_sources){&api->cache, progress_of_backup, api};
}

struct listing {
  const struct api_request *request;
  struct api_json json;
};

static void list_one(void *arg, const Model__Operation *operation) {
  struct listing *listing = arg;
  const struct api_request *r = listing->request;
  const char *project = api_request_query(r, "project");
  if (!operation_is_visible(&r->api->cache, operation, &r->who))
    return;
  if (project && !names_contain(operation->projects, operation->n_projects, project))
    return;

  api_json_object(&listing->json, NULL);
  operation_json(operation, &listing->json);
  api_json_object_end(&listing->json);
}

void api_get_operations(struct api_request *r) {
  struct listing listing = {r, api_reply_json(r, 200)};
  api_json_array(&listing.json, "operations");

  struct api_records all = api_records(&r->api->cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&all));)
    list_one(&listing, operation);

  const struct operation_sources sources = sources_of(r->api);
  adapted_operations_visit(&sources, api_now_ms(r->api) - ADAPTED_LISTED_MS, list_one, &listing);

  api_json_array_end(&listing.json);
  api_reply_end(r);
}

/* The caller frees the result. */
static Model__Operation *find(const struct api_request *r, struct err *err) {
  const struct operation_sources sources = sources_of(r->api);
  AUTO_PB Model__Operation *operation = operation_find(&sources, r->param);
  if (operation && operation_is_visible(&r->api->cache, operation, &r->who))
    return TAKE(operation);

  err_set(err, ERR_NOT_FOUND, "operation not found: %s: see `orcactl operations list`", r->param);
  return NULL;
}

static void reply(struct api_request *r, int status) {
  struct err err;
  AUTO_PB Model__Operation *operation = find(r, &err);
  if (!operation) {
    api_fail(r, &err);
    return;
  }

  struct api_json json = api_reply_json(r, status);
  operation_json(operation, &json);
  api_reply_end(r);
}

void api_get_operation(struct api_request *r) {
  reply(r, 200);
}

static void answer_change(struct api_write *w) {
  reply(w->request, 202);
}

static int check_may_cancel(const struct api_request *r, const Model__Operation *operation, struct err *err) {
  enum api_permission permission = operation_permission(operation);
  if (!api_auth_allows(&r->who, permission))
    return err_set(err, ERR_DENIED, "%s %s has the %s role, but cancelling this operation requires the %s role", api_principal_noun(&r->who),
                   r->who.name, api_role_text(r->who.role), api_role_text(api_role_for(permission)));
  if (operation_is(operation, OPERATION_MOVE) && api_auth_is_limited(&r->api->cache, &r->who))
    return err_set(err, ERR_DENIED, "token %s is limited to some projects: this requires a token for all projects", r->who.name);
  return 0;
}

static int build_cancel(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct api_request *r = w->request;
  api_audit_target(r, "", "operation %s", r->param);
  AUTO_PB Model__Operation *operation = find(r, err);
  if (!operation)
    return -1;

  api_audit_target(r, operation_project(operation), "operation %s", r->param);
  if (check_may_cancel(r, operation, err) < 0)
    return -1;

  bool is_running = operation->state == OPERATION(RUNNING);
  if (is_running && (operation->cancel_requested || operation->failing))
    return 1;
  if (is_running && operation->irreversible)
    return err_set(err, ERR_CONFLICT, "operation %s cannot be cancelled, because %s. Wait for it with `orcactl operations follow %s`", operation->id,
                   operation_why_irreversible(operation), operation->id);
  if (!operation_is_cancellable(operation))
    return err_set(err, ERR_CONFLICT, "operation %s has already ended (%s)", operation->id, operation_state_name(operation->state));

  if (operation_is_adapted(operation)) {
    adapted_operation_cancel(&w->api->writer, operation, r->who.name, txn);
    return 0;
  }

  operation_cancel(operation);
  operation_put(&w->api->cache, operation, txn);
  return 0;
}

void api_post_operation_cancel(struct api_request *r) {
  api_write_start(r, build_cancel, answer_change, NULL, NULL);
}

/* An operation that runs or has succeeded is left alone, so the request is idempotent. */
static int build_retry(struct api_write *w, struct storec_txn *txn, struct err *err) {
  api_audit_target(w->request, "", "operation %s", w->request->param);
  AUTO_PB Model__Operation *operation = find(w->request, err);
  if (!operation)
    return -1;
  if (operation->state != OPERATION(FAILED) && operation->state != OPERATION(CANCELLED))
    return 1;
  if (!operation_is(operation, OPERATION_RESTORE_CLUSTER))
    return err_set(err, ERR_CONFLICT, "operation %s cannot be resumed: run its command again", operation->id);

  operation_retry(operation, api_now_ms(w->api));
  operation_put(&w->api->cache, operation, txn);
  return 0;
}

void api_post_operation_retry(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_retry, answer_change, NULL, NULL);
}
