#include "orca-apiserver/git/build_fetch.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/state/build_records.h"

const Model__Build *build_fetch_baseline(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *record) {
  uint8_t settings[32];
  if (record && (record->number < 2 || (strcmp(PB_STR(record->by), "webhook") != 0 && strcmp(PB_STR(record->by), "git") != 0)))
    return NULL;
  const Model__Build *before = api_build_get(cache, spec->project, spec->name, record ? record->number - 1 : 0, NULL);
  build_settings(spec->build, settings);
  bool same = before && before->settings.len == sizeof settings && memcmp(before->settings.data, settings, sizeof settings) == 0;
  return same && before->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED && *PB_STR(before->watched) ? before : NULL;
}

static json_t *strings(char *const *list, size_t count) {
  json_t *array = json_array();
  for (size_t i = 0; i < count; i++)
    json_array_append_new(array, json_string(list[i]));
  return array;
}

/* The project's own key reads any repository. Without one, the cluster's reads those that the project was given. */
static int add_submodule_key(const struct controller_context *ctx, const Model__ServiceSpec *spec, json_t *task, struct err *err) {
  const char *project = api_project_origin(ctx->cache, spec->project);
  const Model__Project *record = project_get(ctx->cache, project, NULL);
  bool own = secrets_has_git_key(ctx->cache, project);
  if (!own && (!record || !record->n_repositories))
    return 0;
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  int rc = deploy_key_private(ctx->cache, ctx->keyring, own ? project : "", &key, err);
  if (rc == 0)
    json_object_set_new(task, "submodules",
                        own ? json_pack("{s:s}", "key", buf_str(&key))
                            : json_pack("{s:s, s:o}", "key", buf_str(&key), "only", strings(record->repositories, record->n_repositories)));
  buf_wipe(&key);
  return rc;
}

static const char *known_hosts(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct api_records list = api_records_of(cache, API_BUILDS, spec->project, spec->name);
  const char *hosts = "";
  for (const Model__Build *one; (one = api_next(&list));)
    if (*PB_STR(one->known_hosts))
      hosts = one->known_hosts;
  return hosts;
}

static json_t *task_new(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *record, const char *home,
                        const char *key) {
  const Model__ServiceBuild *build = spec->build;
  const Model__Build *last = record ? NULL : api_build_get(cache, spec->project, spec->name, 0, NULL);
  const Model__Build *baseline = build_fetch_baseline(cache, spec, record);
  const Model__Preview *preview = preview_get(cache, spec->project, NULL);
  return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:o, s:s, s:s, s:s}", "home", home, "repo", PB_STR(build->repo), "branch",
                   *PB_STR(build->branch) ? build->branch : "main", "key", key, "known_hosts", known_hosts(cache, spec), "context",
                   *PB_STR(build->context) ? build->context : ".", "dockerfile", *PB_STR(build->dockerfile) ? build->dockerfile : "Dockerfile",
                   "last", last ? PB_STR(last->commit) : "", "fork", preview && preview->fork, "watch", strings(build->watch, build->n_watch),
                   "watched", baseline ? baseline->watched : "", "dockerfile_inline", PB_STR(build->dockerfile_inline), "builder",
                   builder_choose(cache, spec));
}

json_t *build_fetch_request(const struct controller_context *ctx, const Model__ServiceSpec *spec, const Model__Build *record, struct err *err) {
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  char home[PATH_MAX];
  json_t *request = NULL;
  if (git_home(ctx->config, home, err) == 0 && deploy_key_for_build(ctx->cache, ctx->keyring, spec, &key, err) == 0 &&
      !(request = json_pack("{s:o}", "build", task_new(ctx->cache, spec, record, home, buf_str(&key)))))
    err_set(err, ERR_MEMORY, "not enough memory for a build");
  buf_wipe(&key);
  if (request && record && record->spec)
    json_object_set_new(json_object_get(request, "build"), "commit", json_string(PB_STR(record->commit)));
  if (request && add_submodule_key(ctx, spec, json_object_get(request, "build"), err) < 0) {
    json_decref(request);
    return NULL;
  }
  return request;
}
