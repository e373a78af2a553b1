/* POST /projects/NAME/repository/inspect: what a project would get from a repository. Nothing is stored. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/deploy/checks/missing_secrets.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/handlers/repositories/link_secrets.h"
#include "orca-apiserver/handlers/repositories/link_settings.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/repositories/repository_link.h"

static void strings_json(const char *key, const json_t *array, struct api_json *json) {
  api_json_array(json, key);
  json_each(item, array) {
    api_json_str(json, NULL, json_as_text(item));
  }
  api_json_array_end(json);
}

static void service_json(const struct api_cache *cache, const Model__ServiceSpec *spec, struct api_json *json) {
  bool exists = api_deployed_spec(cache, spec->project, spec->name) != NULL;

  api_json_object(json, NULL);
  api_json_str(json, "name", spec->name);
  api_json_bool(json, "job", spec->job != NULL);
  api_json_str(json, "image", spec->image);
  api_json_str(json, "build", spec->build ? PB_STR(spec->build->context) : NULL);
  api_json_str(json, "inherit", spec->inherit);
  api_json_u64(json, "port", spec->port);
  api_json_strings(json, "domains", spec->domains, spec->n_domains);
  api_json_bool(json, "release", spec->release != NULL);
  api_json_bool(json, "replaces", exists && !repository_owns(repository_link_get(cache, spec->project, NULL), spec->name));
  api_json_object_end(json);
}

static void errors_json(const json_t *answer, const char *error, struct api_json *json) {
  const json_t *faults = json_object_get(answer, "faults");
  if (json_array_size(faults)) {
    strings_json("errors", faults, json);
    return;
  }

  api_json_array(json, "errors");
  if (*error)
    api_json_str(json, NULL, error);
  api_json_array_end(json);
}

static void reply(struct api_request *r, const json_t *answer) {
  AUTO(spec_set_free) struct spec_set set = {0};
  struct err err;
  const char *error = json_text(answer, "error");
  if (!*error && app_repo_services(answer, r->param, &set, &err) < 0)
    error = err.msg;

  api_audit_record(r, 200, "ok");
  struct api_json json = api_reply_json(r, 200);
  static const char *const texts[] = {"branch", "commit", "subject", "file", "format", "builder"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    api_json_str(&json, texts[i], json_text(answer, texts[i]));
  strings_json("files", json_object_get(answer, "files"), &json);

  AUTO_JSON json_t *missing = allocated(json_array());
  api_json_array(&json, "services");
  for (size_t i = 0; i < set.service_count; i++) {
    service_json(&r->api->cache, set.services[i], &json);
    missing_secrets_add(&r->api->cache, &set, set.services[i], missing);
  }
  api_json_array_end(&json);

  strings_json("missing_secrets", missing, &json);
  strings_json("notes", json_object_get(answer, "notes"), &json);
  errors_json(answer, error, &json);
  api_reply_end(r);
}

/* Errors in the files are part of the response, so that the caller can choose another file. */
static void on_read(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  if (json_flag(answer, "changed"))
    reply(r, answer);
  else
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", err ? err->msg : json_text(answer, "error"));
  api_request_unref(r);
}

void api_post_repository_inspect(struct api_request *r) {
  AUTO_PB Model__RepositoryLink *link = link_settings_read(r);
  if (!link)
    return;

  struct api *api = r->api;
  struct err err;
  if (api_request_flag(r, "only_new") && link_secrets_check_only_new(api, link->project, json_object_get(r->json, "secrets"), &err) < 0) {
    api_fail(r, &err);
    return;
  }

  json_t *request = app_repo_request(&api->cache, &api->keyring, api->config, link, !api_auth_is_limited(&api->cache, &r->who), &err);
  if (request && git_task_start(api->loop, request, on_read, r, &err))
    api_request_ref(r);
  else
    api_fail(r, &err);
}
