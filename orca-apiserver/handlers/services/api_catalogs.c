/* /catalogs: the templates of a Dokploy or Coolify catalog. Each request fetches the repository without a key, and nothing is stored. */
#include <limits.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec_table.h"
#include "common/spec/templates/template.h"
#include "common/string_match.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/handlers/services/api_templates.h"
#include "orca-apiserver/rest/routes.h"

#define TEMPLATE_NAME_MAX 100

struct fetching {
  struct api_request *request; /* referenced */
  char project[64];            /* "" for a list */
};

static json_t *kept_volumes(const struct api_cache *cache, const char *project, const json_t *deploy) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_set_from_json(deploy, &set, &faults) < 0)
    return allocated(json_array()); /* the plan reports these faults */
  return templates_kept_volumes(cache, project, &set);
}

static json_t *application_json(const struct api_cache *cache, const char *project, json_t *answer) {
  json_t *deploy = json_object_get(answer, "deploy"), *secrets = allocated(json_object()), *value;
  const char *name;
  json_object_foreach(json_object_get(answer, "secrets"), name, value) {
    if (!secrets_get(cache, project, name, NULL))
      json_object_set(secrets, name, value);
  }

  return json_pack("{s:s, s:O, s:o, s:o, s:O, s:s}", "text", json_text(answer, "text"), "deploy", deploy, "initial_secrets", secrets, "kept_volumes",
                   kept_volumes(cache, project, deploy), "notes", json_object_get(answer, "notes"), "policy", json_text(answer, "policy"));
}

static void reply(const struct fetching *fetching, json_t *answer) {
  struct api_request *r = fetching->request;
  AUTO_JSON json_t *body = *fetching->project ? application_json(&r->api->cache, fetching->project, answer)
                                              : json_pack("{s:O}", "templates", json_object_get(answer, "templates"));
  AUTO_FREE char *text = body ? json_dumps(body, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
  if (!text || buf_add_str(&r->out, text) < 0) {
    buf_reset(&r->out);
    api_fail_with(r, ERR_TOO_LARGE, "the catalog's response is too large: use `orcactl template`");
    return;
  }

  api_audit_record(r, 200, "ok");
  api_reply_text(r, 200, "application/json");
}

static void on_read(void *arg, json_t *answer, const struct err *err) {
  AUTO_FREE struct fetching *fetching = arg;
  const char *error = err ? err->msg : json_text_or_null(answer, "error");
  if (error)
    api_fail_with(fetching->request, ERR_UNPROCESSABLE, "%s", error);
  else
    reply(fetching, answer);
  api_request_unref(fetching->request);
}

static int check_repo(const struct api_cache *cache, const char *repo, struct err *err) {
  if (!starts_with(repo, "https://") && !starts_with(repo, "http://"))
    return err_set(err, ERR_INVALID, "`repo`: expected the HTTPS URL of a public repository");

  const char *wrong = spec_check_git_url(repo);
  return wrong ? err_set(err, ERR_INVALID, "`repo`: %s", wrong) : app_repo_check(cache, repo, err);
}

/* Without a template, the catalog is listed. */
static void start(struct api_request *r, const char *template, const char *project, const char *domain) {
  const char *repo = json_text(r->json, "repo");
  char home[PATH_MAX];
  struct err err;
  if (check_repo(&r->api->cache, repo, &err) < 0 || git_home(r->api->config, home, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  api_audit_target(r, project, "the template catalog %s", repo);
  struct fetching *fetching = xcalloc(1, sizeof *fetching);
  api_text_copy(fetching->project, sizeof fetching->project, project);
  json_t *request =
      json_pack("{s:{s:s, s:s, s:s, s:s, s:s}}", "catalog", "home", home, "repo", repo, "template", template, "project", project, "domain", domain);
  if (git_task_start(r->api->loop, request, on_read, fetching, &err)) {
    fetching->request = api_request_ref(r);
    return;
  }

  free(fetching);
  api_fail(r, &err);
}

void api_post_catalog_list(struct api_request *r) {
  start(r, "", "", "");
}

void api_post_catalog_render(struct api_request *r) {
  const char *template = json_text(r->json, "template"), *project = json_text(r->json, "project"), *domain = json_text(r->json, "domain");

  if (!spec_name_valid(project))
    api_fail_with(r, ERR_INVALID, "`project`: expected 1 to 63 lowercase letters, digits and hyphens");
  else if (!api_request_sees(r, project))
    api_fail_with(r, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, project);
  else if (!*template || *template == '.' || strchr(template, '/') || strlen(template) > TEMPLATE_NAME_MAX)
    api_fail_with(r, ERR_INVALID, "`template`: expected the name of a template in the catalog");
  else if (!template_takes_domain(domain))
    api_fail_with(r, ERR_INVALID, "`domain`: expected a domain, like blog.example.com");
  else
    start(r, template, project, domain);
}
