/* /projects/NAME/commit-statuses: the Git host and token for a project's commit statuses. Neither services nor the API can read the token. */
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/git_address.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/status_report.h"
#include "orca-apiserver/handlers/repositories/link_settings.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"

#define TOKEN_MAX 1024

struct settings {
  struct keyring *ring;
  const char *host; /* static text; NULL removes the settings */
  char url[GIT_NAME_MAX];
  struct buf token;
};

static struct settings *settings_new(struct api *api) {
  struct settings *s = xcalloc(1, sizeof *s);
  s->token = BUF_INIT(SECRETS_VALUE_MAX);
  s->ring = &api->keyring;
  s->ring->sealing++;
  return s;
}

static void settings_free(void *ctx) {
  struct settings *s = ctx;
  s->ring->sealing--;
  buf_wipe(&s->token);
  free(s);
}

static void reply(struct api_request *r) {
  const Model__Project *project = project_get(&r->api->cache, r->param, NULL);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "host", project ? project->status_host : NULL);
  api_json_str(&json, "url", project ? project->status_url : NULL);
  api_reply_end(r);
}

void api_get_commit_statuses(struct api_request *r) {
  if (link_settings_check_project(r))
    reply(r);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct settings *s = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const char *project = w->request->param;
  char name[KEY_MAX];
  status_token_name(project, name);
  api_audit_target(w->request, project, "the commit statuses of %s", project);

  if (!s->host && !secrets_get(cache, SECRETS_OF_GIT, name, NULL))
    return 1;
  if (s->host && !masters_have_feature_level(cache, FEATURE_LEVEL_APPLICATIONS))
    return err_set(err, ERR_UNPROCESSABLE, "a master runs an earlier release, which would ignore the token: finish `orcactl update` first");

  if (!s->host)
    secrets_delete_internal(SECRETS_OF_GIT, name, txn);
  else if (secrets_put_internal(cache, s->ring, SECRETS_OF_GIT, name, &s->token, api_now_ms(w->api), txn, err) < 0)
    return -1;

  struct project_edit edit = {.cache = cache, .by = w->request->who.name, .now_ms = api_now_ms(w->api)};
  project_edit_set_status_host(&edit, project, s->host, s->host ? s->url : NULL);
  project_edit_end(&edit, txn); /* one record always fits */
  return 0;
}

static void answer(struct api_write *w) {
  reply(w->request);
}

/* It becomes the value of an HTTP header. */
static bool is_token(const char *text) {
  size_t len = 0;
  while (text[len] > ' ' && text[len] < 0x7f)
    len++;
  return len && len <= TOKEN_MAX && !text[len];
}

static int read_body(const json_t *body, struct settings *s, struct err *err) {
  static const char *const hosts[] = {"github", "gitlab", "gitea"};
  for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
    if (strcmp(json_text(body, "host"), hosts[i]) == 0)
      s->host = hosts[i];

  if (!s->host)
    return err_set(err, ERR_INVALID, "host: must be github, gitlab or gitea");
  if (spec_check_git_url(json_text(body, "repo")) || !git_address_web(json_text(body, "repo"), s->url))
    return err_set(err, ERR_INVALID, "repo: must be the URL of a repository on the Git host");
  if (!is_token(json_text(body, "token")))
    return err_set(err, ERR_INVALID, "token: must be 1 to %d printable ASCII characters, without spaces", TOKEN_MAX);
  if (json_object_size(body) != 3)
    return err_set(err, ERR_INVALID, "body: unknown key: expected host, repo and token");

  if (buf_add_str(&s->token, json_text(body, "token")) < 0)
    return err_set(err, ERR_MEMORY, "not enough memory for a token");
  return 0;
}

void api_put_commit_statuses(struct api_request *r) {
  if (!link_settings_check_project(r))
    return;

  struct settings *s = settings_new(r->api);
  struct err err;
  if (read_body(r->json, s, &err) < 0) {
    api_fail(r, &err);
    settings_free(s);
    return;
  }
  api_write_start(r, build, answer, s, settings_free);
}

void api_delete_commit_statuses(struct api_request *r) {
  if (link_settings_check_project(r))
    api_write_start(r, build, answer, settings_new(r->api), settings_free);
}
