/* POST /git/services/{name}: a service that was edited in the browser becomes a commit of the infra repository, which then is deployed like a push.
 */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/infra_sync.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

static void on_pushed(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  const char *error = err ? err->msg : json_string_value(json_object_get(answer, "error"));
  const char *commit = json_string_value(json_object_get(answer, "commit"));
  r->api->changes_git = false;
  if (error || !commit) {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error ? error : "orca-git has no result");
  } else {
    if (r->api->infra)
      infra_sync_again(r->api->infra, false);
    api_audit_record(r, 200, "ok");
    api_reply_one(r, "commit", commit);
  }
  api_request_unref(r);
}

static json_t *task_of(struct api_request *r, const Model__GitRepo *repo, const char *project, struct err *err) {
  const Model__GitState *state = git_state(&r->api->cache, NULL);
  const char *toml = json_string_value(json_object_get(r->json, "toml")), *message = json_string_value(json_object_get(r->json, "message"));
  char home[PATH_MAX], subject[200];
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  json_t *task = NULL;
  snprintf(subject, sizeof subject, "Change %.60s/%.60s", project, r->param);
  if (!toml || strlen(toml) > ((size_t)256 << 10) || (message && strlen(message) > 2000))
    err_set(err, ERR_INVALID, "`toml` must be the service's text, at most 256 KiB; `message` may have 2,000 characters");
  else if (git_own_home(r->api, "changes", home, err) == 0 && deploy_key_private(r->api, &key, err) == 0 &&
           !(task = json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}}", "change", "home", home, "repo", repo->repo, "branch",
                              *PB_STR(repo->branch) ? repo->branch : "main", "key", buf_str(&key), "known_hosts",
                              state ? PB_STR(state->known_hosts) : "", "project", project, "name", r->param, "toml", toml, "author", r->who.name,
                              "message", message && *message ? message : subject)))
    err_set(err, ERR_MEMORY, "no memory for a change");
  buf_wipe(&key);
  return task;
}

void api_post_git_service(struct api_request *r) {
  const Model__GitRepo *repo = git_repo(&r->api->cache);
  const Model__Service *service = api_find_service(r);
  struct err err;
  if (!service)
    return;
  const char *project = PB_STR(service->project);
  api_audit_target(r, project, "%s/%s in the infra repository", project, r->param);
  if (!repo) {
    api_fail_with(r, ERR_UNPROCESSABLE, "cluster.toml has no infra repository: [git] repo");
  } else if (repo->require_signed) {
    api_fail_with(r, ERR_UNPROCESSABLE, "[git] require_signed: commits need a person's signature, which the page can't make");
  } else if (r->api->changes_git) {
    api_fail_with(r, ERR_BUSY, "another change is being committed: try again in a moment");
  } else {
    json_t *task = task_of(r, repo, project, &err);
    if (task && git_task_start(r->api->loop, task, on_pushed, r, &err)) {
      r->api->changes_git = true;
      api_request_ref(r);
    } else {
      api_fail(r, &err);
    }
  }
}
