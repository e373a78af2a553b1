/* POST /git/services/{name}: a service that was edited in the browser becomes a commit of the infra repository, which then is deployed like a push.
 */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

#define TEXT_MAX ((size_t)256 << 10)

/* ---- the check: the commit will be deployed with an admin's rights ---- */

static const Model__GitRepo *variables; /* for the next function, which has no argument of its own; used only by the loop's thread */

static const char *find_variable(const char *name) {
  for (size_t i = 0; i < variables->n_env; i++)
    if (strcmp(PB_STR(variables->env[i]->key), name) == 0)
      return PB_STR(variables->env[i]->value);
  return NULL;
}

static void plan_as_caller(struct api_request *r, const struct spec_set *set, const char *toml, struct spec_faults *faults) {
  const struct api_cache *cache = &r->api->cache;
  const struct api_plan_options options = {.by_commit = true, .who = &r->who, .node = r->api->config, .now_ms = api_now_ms(r->api)};
  struct api_plan plan;
  struct err err;
  if (api_plan_make(cache, set, &options, &plan, faults, &err) == 0) /* service.toml can mount itself as a template, comments included */
    scope_check_template(&(struct scope){.cache = cache, .who = &r->who, .set = set}, set->services[0], toml, "toml", faults);
  api_plan_free(&plan);
}

/* false: the request was answered. */
static bool may_commit(struct api_request *r, const Model__GitRepo *repo, const char *project, const char *toml) {
  static const Model__GitRepo none = MODEL__GIT_REPO__INIT;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  int rc = spec_parse_services("service.toml", toml, strlen(toml), project, &set, &faults) < 0 ? spec_faults_err(&faults, &err) : 0;
  if (rc == 0 && (set.service_count != 1 || strcmp(set.services[0]->name, r->param) != 0 || strcmp(set.services[0]->project, project) != 0))
    rc = err_set(&err, ERR_INVALID, "the text must be the service %s/%s, and nothing else", project, r->param);
  variables = api_auth_is_cluster_admin(&r->api->cache, &r->who) ? repo : &none; /* [git] env may hold tokens */
  if (rc == 0 && spec_resolve_env(&set, find_variable, &faults) < 0)
    rc = variables == repo ? spec_faults_err(&faults, &err)
                           : err_set(&err, ERR_DENIED, "${env.X} reads [git] env, which needs an admin token for all projects: write the value");
  if (rc == 0)
    plan_as_caller(r, &set, toml, &faults);
  const bool may = rc == 0 && !faults.count;
  if (rc < 0)
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", err.msg);
  else if (!may)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  spec_set_free(&set);
  spec_faults_free(&faults);
  return may;
}

/* ---- the commit ---- */

static void on_pushed(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  const char *error = err ? err->msg : json_string_value(json_object_get(answer, "error"));
  const char *commit = json_string_value(json_object_get(answer, "commit"));
  r->api->changes_git = false;
  if (error || !commit) {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error ? error : "orca-git has no result");
  } else {
    infra_sync_now(&r->api->controllers);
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
  if (git_home(r->api->config, home, err) == 0 && deploy_key_private(&r->api->cache, &r->api->keyring, "", &key, err) == 0 &&
      !(task =
            json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}}", "change", "home", home, "repo", repo->repo, "branch",
                      *PB_STR(repo->branch) ? repo->branch : "main", "key", buf_str(&key), "known_hosts", state ? PB_STR(state->known_hosts) : "",
                      "project", project, "name", r->param, "toml", toml, "author", r->who.name, "message", message && *message ? message : subject)))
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
  const char *toml = json_string_value(json_object_get(r->json, "toml")), *message = json_string_value(json_object_get(r->json, "message"));
  api_audit_target(r, project, "%s/%s in the infra repository", project, r->param);
  if (!repo) {
    api_fail_with(r, ERR_UNPROCESSABLE, "cluster.toml has no infra repository: [git] repo");
  } else if (repo->require_signed) {
    api_fail_with(r, ERR_UNPROCESSABLE, "[git] require_signed: commits need a person's signature, which the page can't make");
  } else if (r->api->changes_git) {
    api_fail_with(r, ERR_BUSY, "another change is being committed: try again in a moment");
  } else if (!toml || strlen(toml) > TEXT_MAX || (message && strlen(message) > 2000)) {
    api_fail_with(r, ERR_INVALID, "`toml` must be the service's text, at most 256 KiB; `message` may have 2,000 characters");
  } else if (may_commit(r, repo, project, toml)) {
    json_t *task = task_of(r, repo, project, &err);
    if (task && git_task_start(r->api->loop, task, on_pushed, r, &err)) {
      r->api->changes_git = true;
      api_request_ref(r);
    } else {
      api_fail(r, &err);
    }
  }
}
