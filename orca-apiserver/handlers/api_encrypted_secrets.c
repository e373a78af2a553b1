/* POST /secrets/encrypted: a secrets.enc.toml from an infra directory. orca-git decrypts it; the values are then set like others. */
#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/rest/routes.h"

struct decrypting {
  struct api_request *request; /* referenced */
  struct own_request *change;
  char project[80]; /* "project=NAME" */
};

static void finish(struct decrypting *d) {
  own_request_free(d->change);
  api_request_unref(d->request);
  free(d);
}

static void on_changed(void *arg, int status, const json_t *answer) {
  struct decrypting *d = arg;
  char *text = answer ? json_dumps(answer, JSON_COMPACT) : NULL;
  api_audit_skip(d->request); /* the change has its own entry */
  if (text) {
    buf_reset(&d->request->out);
    buf_add_str(&d->request->out, text);
    api_reply_text(d->request, status, "application/json");
  } else {
    api_fail_with(d->request, ERR_INTERNAL, "the secrets were not set");
  }
  free(text);
  finish(d);
}

static void on_decrypted(void *arg, json_t *answer, const struct err *why) {
  struct decrypting *d = arg;
  struct err err;
  const char *error = why ? why->msg : json_string_value(json_object_get(answer, "error"));
  const char *const query[] = {d->project, NULL};
  json_t *body = error ? NULL : json_pack("{s:O}", "secrets", json_object_get(answer, "secrets"));
  if (body)
    d->change = own_request_new(d->request->api, "POST", "/api/v1/secrets", body, query, d->request->who.name, on_changed, d, &err);
  else
    err_set(&err, ERR_UNPROCESSABLE, "%s", error ? error : "no memory for secrets");
  if (d->change)
    return;
  api_fail(d->request, &err);
  finish(d);
}

void api_post_encrypted_secrets(struct api_request *r) {
  char project[64], home[PATH_MAX];
  const char *file = json_string_value(json_object_get(r->json, "file"));
  struct err err;
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  if (!api_find_scope(r, project))
    return;
  if (!*project || !file || json_object_size(r->json) != 1) {
    api_fail_with(r, ERR_INVALID, *project ? "want `file`, the text of a secrets.enc.toml, and nothing else" : "project: name one");
    return;
  }
  struct decrypting *d = xcalloc(1, sizeof *d);
  err_set(&err, ERR_MEMORY, "no memory for secrets"); /* unless another cause is found */
  json_t *request = git_home(r->api, home, &err) == 0 && deploy_key_private(r->api, &key, &err) == 0
                        ? json_pack("{s:{s:s, s:s, s:s}}", "decrypt", "home", home, "key", buf_str(&key), "text", file)
                        : NULL;
  buf_wipe(&key);
  snprintf(d->project, sizeof d->project, "project=%s", project);
  d->request = api_request_ref(r);
  if (!request || !git_task_start(r->api->loop, request, on_decrypted, d, &err)) {
    api_fail(r, &err);
    finish(d);
  }
}
