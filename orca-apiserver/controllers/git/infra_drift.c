/* Compares the infra repository with the cluster. */
#include <stdlib.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/controllers/git/push_result.h"
#include "orca-apiserver/rest/own_request.h"

void infra_finish_drift(struct infra_sync *s, const struct infra_drift *drift, const struct err *err) {
  s->drift(s->drift_arg, drift, err);
  s->drift = NULL;
  infra_finish(s);
}

static void on_plan(void *arg, int status, const json_t *plan) {
  struct infra_sync *s = arg;
  struct own_request *request = s->deploy; /* owns the plan */
  char *changes = json_dumps(json_object_get(plan, "changes"), JSON_COMPACT);
  s->deploy = NULL;
  if (status >= 400 || !changes) {
    char why[400];
    struct err err;
    push_explain_failure(status, plan, why);
    err_set(&err, ERR_UNPROCESSABLE, "the repository can't be deployed: %s", why);
    infra_finish_drift(s, NULL, &err);
  } else {
    AUTO_FREE char *secrets = allocated(json_dumps(s->drifted, JSON_COMPACT));
    const struct infra_drift drift = {.commit = s->commit,
                                      .subject = s->subject,
                                      .changes = changes,
                                      .secrets = secrets,
                                      .cluster_changed = json_is_true(json_object_get(plan, "cluster_changed"))};
    infra_finish_drift(s, &drift, NULL);
  }
  free(changes);
  own_request_free(request);
}

static void continue_drift(struct infra_sync *s);

static void on_compared(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  json_t *changed = json_object_get(answer, "changed");
  if (status >= 400)
    json_array_append_new(s->drifted, json_pack("{s:s, s:[], s:s}", "project", s->secrets_of, "changed", "error", json_text(answer, "error")));
  else if (json_array_size(changed))
    json_array_append_new(s->drifted, json_pack("{s:s, s:O, s:s}", "project", s->secrets_of, "changed", changed, "error", ""));

  own_request_free(TAKE(s->deploy));
  continue_drift(s);
}

static void continue_drift(struct infra_sync *s) {
  static const char *const query[] = {"dry_run", "prune", "allow_empty", "overwrite", NULL};
  struct err err;
  int rc;
  if (json_object_size(s->encrypted))
    rc = infra_send_secrets(s, s->encrypted, "dry_run", on_compared, &err);
  else
    rc = infra_post(s, "/api/v1/deploy", TAKE(s->body), query, on_plan, &err);

  if (rc < 0)
    infra_finish_drift(s, NULL, &err);
}

void infra_plan_drift(struct infra_sync *s, const json_t *answer, const char *error) {
  struct err err;
  if (*error) {
    err_set(&err, ERR_UNAVAILABLE, "the infra repository can't be read: %s", error);
    infra_finish_drift(s, NULL, &err);
    return;
  }

  json_decref(s->encrypted);
  json_decref(s->drifted);
  s->encrypted = json_incref(json_object_get(answer, "encrypted"));
  s->drifted = allocated(json_array());
  s->body = json_incref(json_object_get(answer, "deploy"));
  continue_drift(s);
}
