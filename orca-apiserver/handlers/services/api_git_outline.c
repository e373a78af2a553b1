/* POST /git/outline: what a build would find in a repository. The caller needs the rights for a service that is built from it. */
#include <limits.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

/* A generated build has either a problem, or a stack and warnings. */
static void detection_json(const json_t *answer, struct api_json *json) {
  if (json_text_or_null(answer, "problem"))
    api_json_str(json, "problem", json_text(answer, "problem"));
  if (!json_text_or_null(answer, "stack"))
    return;

  api_json_str(json, "stack", json_text(answer, "stack"));
  api_json_array(json, "warnings");
  json_each(warning, json_object_get(answer, "warnings")) {
    api_json_str(json, NULL, json_as_text(warning));
  }
  api_json_array_end(json);
}

static void on_read(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  const char *error = err ? err->msg : json_text_or_null(answer, "error");
  if (error) {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error);
  } else {
    api_audit_record(r, 200, "ok");
    struct api_json json = api_reply_json(r, 200);
    api_json_str(&json, "branch", json_text(answer, "branch"));
    api_json_str(&json, "commit", json_text(answer, "commit"));
    api_json_str(&json, "subject", json_text(answer, "subject"));
    api_json_str(&json, "builder", json_text(answer, "builder"));
    api_json_i64(&json, "port", json_int(answer, "port"));
    api_json_bool(&json, "has_nixpacks", json_flag(answer, "has_nixpacks"));
    api_json_array(&json, "files");
    json_each(file, json_object_get(answer, "files")) {
      api_json_str(&json, NULL, json_as_text(file));
    }
    api_json_array_end(&json);
    detection_json(answer, &json);
    api_reply_end(r);
  }
  api_request_unref(r);
}

/* A deploy by a token for all projects gives the project the cluster's key for the repository. */
static int find_key(struct api_request *r, const Model__ServiceSpec *spec, struct buf *key, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  if (!api_auth_is_limited(cache, &r->who) && !secrets_has_git_key(cache, spec->project))
    return deploy_key_private(cache, &r->api->keyring, "", key, err);
  return deploy_key_for_build(cache, &r->api->keyring, spec, key, err);
}

static int start(struct api_request *r, const Model__ServiceSpec *spec, struct err *err) {
  const Model__ServiceBuild *build = spec->build;
  char home[PATH_MAX];
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  bool started = git_home(r->api->config, home, err) == 0 && find_key(r, spec, &key, err) == 0 &&
                 git_task_start(r->api->loop,
                                json_pack("{s:{s:s, s:s, s:s, s:s, s:s}}", "outline", "home", home, "repo", build->repo, "branch",
                                          PB_STR(build->branch), "key", buf_str(&key), "context", build->context ? build->context : "."),
                                on_read, r, err);
  if (started)
    api_request_ref(r);
  buf_wipe(&key);
  return started ? 0 : -1;
}

void api_post_git_outline(struct api_request *r) {
  const char *project = json_text(r->json, "project");
  json_t *body =
      allocated(json_pack("{s:[{s:s, s:s, s:O*}]}", "services", "name", "new", "project", project, "build", json_object_get(r->json, "build")));
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  int rc = *json_text(json_object_get(r->json, "build"), "repo") ? spec_set_from_json(body, &set, &faults)
                                                                 : err_set(&err, ERR_INVALID, "expected `project`, and `build` with `repo`");
  if (rc == 0 && !api_request_sees(r, project))
    rc = err_set(&err, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, project);
  if (rc == 0) {
    api_audit_target(r, project, "a repository for %s", project);
    scope_check(&(struct scope){.cache = &r->api->cache, .who = &r->who, .set = &set}, set.services[0], "", &faults);
  }
  if (faults.count)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  else if (rc < 0 || start(r, set.services[0], &err) < 0)
    api_fail(r, &err);
  json_decref(body);
  spec_faults_free(&faults);
  spec_set_free(&set);
}
