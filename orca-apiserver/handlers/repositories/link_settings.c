#include "orca-apiserver/handlers/repositories/link_settings.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "common/spec/import/import.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/handlers/repositories/link_secrets.h"
#include "orca-apiserver/state/repositories/repository_link.h"

#define RECORD_MAX ((size_t)128 << 10)
#define PATH_MAX_LEN 200

bool link_settings_check_project(struct api_request *r) {
  const Model__Preview *preview = spec_name_valid(r->param) ? preview_get(&r->api->cache, r->param, NULL) : NULL;

  if (!spec_name_valid(r->param))
    api_fail_with(r, ERR_INVALID, "project: %s", spec_check_name(r->param));
  else if (!api_request_sees(r, r->param))
    api_fail_with(r, ERR_NOT_FOUND, "project not found: %s", r->param);
  else if (preview)
    api_fail_with(r, ERR_UNPROCESSABLE, "%s is a preview: use its source project, %s", r->param, PB_STR(preview->from));
  else
    return true;
  return false;
}

static const char *check_directory(const char *path) {
  if (strlen(path) > PATH_MAX_LEN || (strcmp(path, ".") != 0 && spec_check_infra_file(path)))
    return "must be a directory in the repository, like `apps/shop`";
  return NULL;
}

static const char *check_file(const char *name) {
  if (strlen(name) > PATH_MAX_LEN || strchr(name, '/') || app_files_format(name) == APP_FILES_FORMAT_NONE)
    return "must be a Procfile or a .toml, .yaml or .yml file, without its directory";
  return NULL;
}

/* An empty string is the same as an absent key. */
static void read_text(const char *key, const json_t *value, spec_check_fn *check, char **field, struct spec_faults *faults) {
  const char *text = json_as_text(value);
  const char *why = *text ? check(text) : NULL;

  if (!json_is_string(value))
    api_fault(faults, key, "must be a string");
  else if (why)
    api_fault(faults, key, why);
  else if (*text)
    api_set_text(field, text);
}

static void read_port(const json_t *value, Model__RepositoryLink *link, struct spec_faults *faults) {
  json_int_t port = json_integer_value(value);
  if (!json_is_integer(value) || port < 0 || port > UINT16_MAX)
    api_fault(faults, "port", "must be a number from 1 to 65535");
  else if (port)
    PB_SET(link, port, (uint32_t)port);
}

#define SHORT_NUMBER_MAX 6

/* Such as MAX_TOKENS=4096. */
static bool is_count(const char *name, const char *value) {
  static const char *const words[] = {"max", "min_", "limit", "length", "size", "count", "tokens", "ttl", "expir", "timeout", "lifetime", "rounds"};
  if (strlen(value) > SHORT_NUMBER_MAX || value[strspn(value, "0123456789")] || strcasestr(name, "admin") || strcasestr(name, "account"))
    return false;

  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (strcasestr(name, words[i]))
      return true;
  return false;
}

/* Returns the fault, or NULL. The settings are stored unencrypted, and viewers can read them. */
static const char *check_variable(const char *name, const json_t *value) {
  if (!json_is_string(value))
    return "must be a string";

  const char *why = spec_check_env_name(name), *text = json_as_text(value);
  if (why || spec_has_refs(text) || is_count(name, text) || !secret_by_value(name, text))
    return why;
  return "looks like a secret, but viewers could read it here: store it with `orcactl secrets set NAME -p PROJECT`, and use ${secrets.NAME} as the "
         "value";
}

static void read_variables(json_t *variables, Model__RepositoryLink *link, struct spec_faults *faults) {
  if (!json_is_object(variables))
    api_fault(faults, "variables", "must be an object of strings");

  const char *name;
  json_t *value;
  json_object_foreach(variables, name, value) {
    AUTO_FREE char *path = xasprintf("variables.%s", name);
    const char *why = check_variable(name, value);
    if (why)
      api_fault(faults, path, why);
    else
      spec_pairs_add(&link->base, "variables", name, json_as_text(value));
  }
}

static void read_key(const char *key, json_t *value, Model__RepositoryLink *link, struct spec_faults *faults) {
  const struct {
    const char *key;
    spec_check_fn *check;
    char **field;
  } texts[] = {{"repo", spec_check_git_url, &link->repo},        {"branch", spec_check_git_branch, &link->branch},
               {"directory", check_directory, &link->directory}, {"file", check_file, &link->file},
               {"service", spec_check_name, &link->service},     {"domain", spec_check_domain, &link->domain}};

  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    if (strcmp(key, texts[i].key) == 0) {
      read_text(key, value, texts[i].check, texts[i].field, faults);
      return;
    }
  }

  if (strcmp(key, "port") == 0)
    read_port(value, link, faults);
  else if (strcmp(key, "variables") == 0)
    read_variables(value, link, faults);
  else if (strcmp(key, "secrets") == 0)
    link_secrets_check(value, faults);
  else
    api_fault(faults, key, "unknown key: expected repo, branch, directory, file, service, domain, port, variables or secrets");
}

static void check_access(struct api_request *r, const Model__RepositoryLink *link, struct spec_faults *faults) {
  struct err err;
  if (app_repo_check(&r->api->cache, link->repo, &err) < 0) {
    api_fault(faults, "repo", err.msg);
    return;
  }

  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  build.repo = link->repo;
  spec.project = link->project;
  spec.name = PB_BORROW("web");
  spec.build = &build;

  AUTO(spec_faults_free) struct spec_faults refusals = {0};
  scope_check(&(struct scope){.cache = &r->api->cache, .who = &r->who, .set = &(struct spec_set){0}}, &spec, "", &refusals);
  if (refusals.count)
    api_fault(faults, "repo", refusals.list[0].message);
}

static bool is_project(void *project, const char *other) {
  return strcmp(project, other) == 0;
}

/* A stored domain that the project's deployer may not use would fail every commit. */
static void check_domain(const struct api_cache *cache, Model__RepositoryLink *link, struct spec_faults *faults) {
  const Model__RepositoryLink *old = repository_link_get(cache, link->project, NULL);
  if (!*PB_STR(link->domain) || (old && strcmp(PB_STR(old->domain), link->domain) == 0))
    return;

  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = link->project;
  spec.name = *PB_STR(link->service) ? link->service : PB_BORROW("web");
  spec.domains = &link->domain;
  spec.n_domains = 1;

  char why[API_DOMAIN_WHY];
  if (!api_domains_are_allowed(cache, api_cache_cluster(cache, NULL), &spec, why))
    api_fault(faults, "domain", why);
  else if (api_domain_of_others(cache, &spec, is_project, link->project))
    api_fault(faults, "domain", "belongs to another project: choose another domain, or remove it there first");
}

/* The file changes only on request. Responses show an optional Procfile as an empty `file`, which clients send back. */
static void keep_file(const struct api_cache *cache, Model__RepositoryLink *link) {
  const Model__RepositoryLink *old = repository_link_get(cache, link->project, NULL);
  if (*PB_STR(link->file) || !repository_link_matches(old, link->repo))
    return;

  if (strcmp(PB_STR(old->directory), PB_STR(link->directory)) == 0 || strcmp(PB_STR(old->file), APP_FILES_OPTIONAL_PROCFILE) == 0)
    api_set_text(&link->file, old->file);
}

Model__RepositoryLink *link_settings_read(struct api_request *r) {
  if (!link_settings_check_project(r))
    return NULL;

  AUTO_PB Model__RepositoryLink *link = pb_new(&model__repository_link__descriptor);
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  link->project = xstrdup(r->param);
  api_audit_target(r, link->project, "the repository of %s", link->project);

  const char *key;
  json_t *value;
  json_object_foreach(r->json, key, value) {
    read_key(key, value, link, &faults);
  }
  if (!faults.count && !link->repo)
    api_fault(&faults, "repo", "is missing");
  if (model__repository_link__get_packed_size(link) > RECORD_MAX)
    api_fault(&faults, "variables", "exceed the limit of 128 KiB");
  if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
    return NULL;
  }

  keep_file(&r->api->cache, link);
  check_access(r, link, &faults);
  check_domain(&r->api->cache, link, &faults);
  if (faults.count) {
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
    return NULL;
  }
  return TAKE(link);
}
