#include "orca-apiserver/git/app_repo_task.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"

int app_repo_check(const struct api_cache *cache, const char *repo, struct err *err) {
  const Model__GitRepo *infra = git_repo(cache);
  if (infra && git_address_same(infra->repo, repo))
    return err_set(err, ERR_DENIED, "this is the infra repository, which contains every project's files: connect the application's own repository");
  return 0;
}

static int read_key(const struct api_cache *cache, const struct keyring *keyring, const Model__RepositoryLink *link, bool for_all_projects,
                    struct buf *key, struct err *err) {
  if (for_all_projects && !secrets_has_git_key(cache, link->project))
    return deploy_key_private(cache, keyring, "", key, err);

  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  build.repo = link->repo;
  spec.project = link->project;
  spec.build = &build;
  return deploy_key_for_build(cache, keyring, &spec, key, err);
}

static bool is_built_with_nixpacks(const struct api_cache *cache, const char *project, const char *name) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, name);
  return spec && spec->build && builder_is(builder_choose(cache, spec), BUILDER_NIXPACKS);
}

/* `web` counts also before the repository has replaced it. */
static bool uses_nixpacks(const struct api_cache *cache, const Model__RepositoryLink *link) {
  for (size_t i = 0; link->status && i < link->status->n_services; i++)
    if (is_built_with_nixpacks(cache, link->project, link->status->services[i]))
      return true;
  return is_built_with_nixpacks(cache, link->project, "web");
}

json_t *app_repo_request(const struct api_cache *cache, const struct keyring *keyring, const struct node_config *config,
                         const Model__RepositoryLink *link, bool for_all_projects, struct err *err) {
  char home[PATH_MAX];
  AUTO(buf_wipe) struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  if (app_repo_check(cache, link->repo, err) < 0 || git_home(config, home, err) < 0)
    return NULL;
  if (read_key(cache, keyring, link, for_all_projects, &key, err) < 0)
    return NULL;

  json_t *variables = allocated(json_object());
  for (size_t i = 0; i < link->n_variables; i++)
    json_object_set_new(variables, link->variables[i]->key, json_string(PB_STR(link->variables[i]->value)));

  return allocated(json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:s, s:s, s:I, s:b}}", "application", "home", home, "repo", link->repo,
                             "branch", PB_STR(link->branch), "key", buf_str(&key), "known_hosts",
                             link->status ? PB_STR(link->status->known_hosts) : "", "directory", PB_STR(link->directory), "file", PB_STR(link->file),
                             "project", link->project, "variables", variables, "service", PB_STR(link->service), "domain", PB_STR(link->domain),
                             "port", (json_int_t)link->port, "nixpacks", uses_nixpacks(cache, link)));
}

int app_repo_services(const json_t *answer, const char *project, struct spec_set *ret, struct err *err) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_set_from_json(json_object_get(answer, "deploy"), ret, &faults) < 0)
    return spec_faults_err(&faults, err);

  bool stays_inside = !ret->cluster;
  for (size_t i = 0; i < ret->service_count; i++)
    stays_inside &= strcmp(ret->services[i]->project, project) == 0;
  if (stays_inside)
    return 0;

  spec_set_free(ret);
  return err_set(err, ERR_DENIED, "this repository deploys only to project %s", project);
}
