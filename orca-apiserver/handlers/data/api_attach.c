/* POST /services/NAME/database-attach: gives a service the connection URL of a database. The change is deployed as an edit, with the caller's
 * permissions. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/edits/attachment.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"

struct attaching {
  struct api_request *request; /* referenced */
  struct own_request *deploy;
  struct attachment attachment;
  char project[64];
};

static void finish(struct attaching *attaching) {
  own_request_free(attaching->deploy);
  attachment_fini(&attaching->attachment);
  api_request_unref(attaching->request);
  free(attaching);
}

/* plan: the response of the deploy; NULL: nothing had to change. */
static void reply(const struct attaching *attaching, const json_t *plan) {
  struct api_request *r = attaching->request;
  struct api_json json = api_reply_json(r, 200);
  api_json_id(&json, "database", attaching->project, r->param);
  api_json_id(&json, "service", attaching->project, attaching->attachment.service);
  api_json_str(&json, "variable", attaching->attachment.connection.variable);
  api_json_str(&json, "url", attaching->attachment.connection.url);
  api_json_bool(&json, "changed", plan != NULL);
  if (*json_text(plan, "deploy"))
    api_json_str(&json, "deploy", json_text(plan, "deploy"));

  api_json_array(&json, "warnings");
  json_each(warning, json_object_get(plan, "warnings")) {
    api_json_str(&json, NULL, json_as_text(warning));
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

static void on_deployed(void *arg, int status, const json_t *answer) {
  struct attaching *attaching = arg;
  struct api_request *r = attaching->request;

  if (!answer) {
    api_fail_with(r, ERR_INTERNAL, "the deploy ended without a result: run `orcactl deploys` to check it");
  } else if (status < 400) {
    reply(attaching, answer);
  } else {
    AUTO_FREE char *text = allocated(json_dumps(answer, JSON_COMPACT));
    buf_reset(&r->out);
    buf_add_str(&r->out, text);
    api_reply_text(r, status, "application/json");
  }
  finish(attaching);
}

static int check_keys(json_t *body, struct err *err) {
  const char *key;
  json_t *value;
  json_object_foreach(body, key, value) {
    bool is_text = strcmp(key, "service") == 0 || strcmp(key, "variable") == 0;
    bool is_flag = strcmp(key, "only") == 0 || strcmp(key, "replace") == 0;
    if (!is_text && !is_flag)
      return err_set(err, ERR_INVALID, "body: unknown key: expected service, variable, only or replace");
    if (is_text ? !json_is_string(value) : !json_is_boolean(value))
      return err_set(err, ERR_INVALID, "%s: expected %s", key, is_text ? "a string" : "true or false");
  }
  return 0;
}

/* Sets the remaining members of `request`, which borrow from the body. */
static int read_body(json_t *body, struct attachment_request *request, struct err *err) {
  if (check_keys(body, err) < 0)
    return -1;

  const char *service = json_text(body, "service"), *slash = strchr(service, '/');
  request->service = slash ? slash + 1 : service;
  if (!spec_name_valid(request->service))
    return err_set(err, ERR_INVALID, "service: expected the name of a service or job");

  size_t len = strlen(request->project);
  if (slash && (slash != service + len || strncmp(service, request->project, len) != 0))
    return err_set(err, ERR_UNPROCESSABLE, "only services in the project %s can connect to %s: create the database in the service's project",
                   request->project, request->database);

  request->variable = json_text_or_null(body, "variable");
  const char *wrong = request->variable ? connection_check_variable(request->variable) : NULL;
  if (wrong)
    return err_set(err, ERR_INVALID, "variable: %s", wrong);

  request->only = json_flag(body, "only");
  request->replace = json_flag(body, "replace");
  return 0;
}

static int start_deploy(struct attaching *attaching, struct err *err) {
  struct api_request *r = attaching->request;
  const char *const query[] = {"edit", "attachment", api_request_flag(r, "dry_run") ? "dry_run" : NULL, NULL};
  attaching->deploy =
      own_request_new(r->api, &r->who, "POST", "/api/v1/deploy", TAKE(attaching->attachment.deploy), query, on_deployed, attaching, err);
  if (!attaching->deploy)
    return -1;

  /* The deploy has the whole spec, so it must not replace a concurrent change. */
  own_request_of(attaching->deploy)->if_match = preconditions_tag(&r->api->cache, attaching->project, attaching->attachment.service);
  return 0;
}

/* Returns 1 if a deploy has started, 0 if nothing has to change, or -1. */
static int attach(struct attaching *attaching, struct err *err) {
  struct api_request *r = attaching->request;
  struct attachment_request request = {.project = attaching->project, .database = r->param};
  if (read_body(r->json, &request, err) < 0)
    return -1;
  if (attachment_plan(&r->api->cache, &r->api->keyring, &request, &attaching->attachment, err) < 0)
    return -1;

  if (!attaching->attachment.deploy)
    return 0;
  return start_deploy(attaching, err) < 0 ? -1 : 1;
}

void api_post_database_attach(struct api_request *r) {
  const Model__Service *database = api_find_service(r);
  if (!database)
    return;
  if (api_request_flag(r, "dry_run"))
    api_audit_skip(r);

  struct attaching *attaching = xcalloc(1, sizeof *attaching);
  attaching->request = api_request_ref(r);
  api_text_copy(attaching->project, sizeof attaching->project, database->project);

  struct err err;
  int rc = attach(attaching, &err);
  if (rc > 0)
    return;

  if (rc < 0)
    api_fail(r, &err);
  else
    reply(attaching, NULL);
  finish(attaching);
}
