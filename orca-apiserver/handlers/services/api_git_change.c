/* What people write in the browser becomes a commit of the infra repository, which then is deployed like a push. POST /git/services/{name}: a changed
 * service. /git/projects/{name}: new ones. /git/backup-targets: one more target in cluster.toml. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/deploy/cluster_settings.h"
#include "orca-apiserver/deploy/deploy_body.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/deploy/only_new.h"
#include "orca-apiserver/deploy/previews/preview_secrets.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/git/addition.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/rest/routes.h"

#define TEXT_MAX ((size_t)256 << 10)
#define TRIES_MAX 5 /* of a transaction that conflicts */

/* ---- the check: the commit will be deployed with an admin's rights ---- */

static const Model__GitRepo *variables; /* for the next function, which has no argument of its own; used only by the loop's thread */

static const char *find_variable(const char *name) {
  for (size_t i = 0; i < variables->n_env; i++)
    if (strcmp(PB_STR(variables->env[i]->key), name) == 0)
      return PB_STR(variables->env[i]->value);
  return NULL;
}

static int resolve_variables(struct api_request *r, const Model__GitRepo *repo, struct spec_set *set, struct spec_faults *faults, struct err *err) {
  static const Model__GitRepo none = MODEL__GIT_REPO__INIT;
  variables = api_auth_is_cluster_admin(&r->api->cache, &r->who) ? repo : &none; /* [git] env may hold tokens */
  if (spec_resolve_env(set, find_variable, faults) == 0)
    return 0;
  return variables == repo
             ? spec_faults_err(faults, err)
             : err_set(err, ERR_DENIED, "${env.X} reads [git] env, which requires an admin token for all projects: use a literal value");
}

/* files: {PATH: TEXT}. Each can be mounted as a template, service.toml itself too, comments included. false: the request was answered. */
static bool plan_as_caller(struct api_request *r, const struct spec_set *set, json_t *files) {
  const struct api_cache *cache = &r->api->cache;
  const struct api_plan_options options = {.by_commit = true, .who = &r->who, .node = r->api->config, .now_ms = api_now_ms(r->api)};
  struct spec_faults faults = {0};
  struct api_plan plan;
  struct err err;
  const char *path;
  json_t *text;
  int rc = api_plan_make(cache, set, &options, &plan, &faults, &err);
  json_object_foreach(rc == 0 ? files : NULL, path, text)
      scope_check_template(&(struct scope){.cache = cache, .who = &r->who, .set = set}, set->services[0], json_as_text(text), path, &faults);
  const bool may = rc == 0 && !faults.count;
  if (faults.count)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  else if (!may)
    api_fail(r, &err);
  api_plan_free(&plan);
  spec_faults_free(&faults);
  return may;
}

/* NULL: the request was answered. */
static const Model__GitRepo *writable_repo(struct api_request *r) {
  const Model__GitRepo *repo = git_repo(&r->api->cache);
  if (!repo)
    api_fail_with(r, ERR_UNPROCESSABLE, "no infra repository is configured: set [git] repo in cluster.toml");
  else if (repo->require_signed)
    api_fail_with(r, ERR_UNPROCESSABLE, "[git] require_signed is set, and the web UI cannot sign commits: push a signed commit instead");
  else if (r->api->changes_git)
    api_fail_with(r, ERR_BUSY, "another change is being committed: try again in a moment");
  return r->answered ? NULL : repo;
}

/* ---- the commit ---- */

struct commit {
  struct api_request *request; /* referenced */
  json_t *secrets;             /* set once the push is accepted; may be NULL */
  json_t *edits;               /* the uncommitted edits that the commit adopts or reverts; may be NULL */
  char project[64];
  unsigned tries;
  struct own_request *setting;
  char *id;
};

static void commit_free(struct commit *commit) {
  own_request_free(commit->setting);
  api_request_unref(commit->request);
  json_decref(commit->secrets);
  json_decref(commit->edits);
  free(commit->id);
  free(commit);
}

/* secrets_error may be NULL. */
static void finish_commit(struct commit *commit, const char *secrets_error) {
  struct api_request *r = commit->request;
  if (json_object_size(commit->edits))
    infra_sync_service(&r->api->controllers, commit->project, r->param);
  else
    infra_sync_now(&r->api->controllers);

  if (secrets_error) {
    api_fail_with(r, ERR_UNPROCESSABLE, "commit %.10s was pushed, but its secrets were not set (%s): run `orcactl secrets set`", commit->id,
                  secrets_error);
  } else {
    api_audit_record(r, 200, "ok");
    api_reply_one(r, "commit", commit->id);
  }
  commit_free(commit);
}

static void on_commit_secrets_set(void *arg, int status, const json_t *answer) {
  char why[400];
  own_request_refusal(answer, why);
  finish_commit(arg, status < 400 ? NULL : why);
}

static void set_commit_secrets(struct commit *commit) {
  if (!json_object_size(commit->secrets)) {
    finish_commit(commit, NULL);
    return;
  }

  struct err err;
  AUTO_FREE char *scope = xasprintf("project=%s", commit->project);
  commit->setting =
      own_request_new(commit->request->api, &commit->request->who, "POST", "/api/v1/secrets", json_pack("{s:O}", "secrets", commit->secrets),
                      (const char *const[]){scope, NULL}, on_commit_secrets_set, commit, &err);
  if (!commit->setting)
    finish_commit(commit, err.msg);
}

static void end_edits(struct commit *commit);

static void on_edits_ended(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct commit *commit = arg;
  (void)revision;
  if (!err && succeeded) {
    set_commit_secrets(commit);
    return;
  }
  if (!err && ++commit->tries < TRIES_MAX) {
    end_edits(commit);
    return;
  }

  infra_sync_now(&commit->request->api->controllers);
  api_fail_with(commit->request, ERR_UNAVAILABLE,
                "commit %.10s was pushed, but the service's edits and secrets were not updated (%s): reload it and try again", commit->id,
                err ? err->msg : "it was changed at the same time");
  commit_free(commit);
}

/* The commit has the whole spec as its author wants it, so its deploy must not keep the earlier edits. */
static void end_edits(struct commit *commit) {
  struct api_request *r = commit->request;
  uint64_t mod = 0;
  const Model__Service *service = json_object_size(commit->edits) ? api_cache_service(&r->api->cache, commit->project, r->param, &mod) : NULL;
  if (!service) {
    set_commit_secrets(commit);
    return;
  }

  AUTO_PB Model__Service *changed = api_copy_or_new(service, &model__service__descriptor);
  field_origins_end_edits(changed->origins, commit->edits);

  struct storec_txn *txn = storec_txn_new();
  api_put_service(txn, mod, changed);
  api_commit(r->api, txn, on_edits_ended, commit);
}

static void on_pushed(void *arg, json_t *answer, const struct err *err) {
  struct commit *commit = arg;
  struct api_request *r = commit->request;
  const char *error = err ? err->msg : json_text_or_null(answer, "error");
  r->api->changes_git = false;
  if (!error && *json_text(answer, "commit")) {
    commit->id = xstrdup(json_text(answer, "commit"));
    end_edits(commit);
    return;
  }

  if (error && r->if_match && json_flag(answer, "conflict")) {
    infra_sync_now(&r->api->controllers);
    api_fail_precondition(r, error);
  } else {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error ? error : "orca-git returned no result");
  }
  commit_free(commit);
}

/* Takes task, which gets the keys that every commit has. kind: of the request to orca-git. */
static void start_commit(struct api_request *r, const char *kind, json_t *task) {
  const Model__GitRepo *repo = writable_repo(r);
  const Model__GitState *state = git_state(&r->api->cache, NULL);
  char home[PATH_MAX];
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;

  struct commit *commit = xcalloc(1, sizeof *commit);
  commit->request = api_request_ref(r);
  if (strcmp(kind, "change") == 0) {
    commit->secrets = json_incref(json_object_get(r->json, "secrets"));
    commit->edits = json_incref(json_object_get(task, "edits"));
    snprintf(commit->project, sizeof commit->project, "%.63s", json_text(task, "project"));
  }

  bool started = repo && git_home(r->api->config, home, &err) == 0 && deploy_key_private(&r->api->cache, &r->api->keyring, "", &key, &err) == 0;
  if (started) {
    json_object_update_new(task, allocated(json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "home", home, "repo", repo->repo, "branch",
                                                     *PB_STR(repo->branch) ? repo->branch : "main", "key", buf_str(&key), "known_hosts",
                                                     state ? PB_STR(state->known_hosts) : "", "author", r->who.name)));
    started = git_task_start(r->api->loop, json_pack("{s:O}", kind, task), on_pushed, commit, &err) != NULL;
  }
  if (started) {
    r->api->changes_git = true;
  } else {
    if (repo)
      api_fail(r, &err);
    commit_free(commit);
  }
  buf_wipe(&key);
  json_decref(task);
}

/* ---- a changed service ---- */

/* false: the request was answered. */
static bool may_change(struct api_request *r, const Model__GitRepo *repo, const char *project, const char *toml) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  json_t *files = allocated(json_pack("{s:s}", "toml", toml));
  int rc = spec_parse_services("service.toml", toml, strlen(toml), project, &set, &faults) < 0 ? spec_faults_err(&faults, &err) : 0;
  if (rc == 0 && (set.service_count != 1 || strcmp(set.services[0]->name, r->param) != 0 || strcmp(set.services[0]->project, project) != 0))
    rc = err_set(&err, ERR_INVALID, "the file must define only the service %s/%s", project, r->param);
  if (rc == 0)
    rc = preview_secrets_follow_rename(&r->api->cache, &r->api->keyring, set.services[0], json_object_get(r->json, "secrets"), &err);
  if (rc < 0 || resolve_variables(r, repo, &set, &faults, &err) < 0)
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", err.msg);
  const bool may = !r->answered && plan_as_caller(r, &set, files);
  json_decref(files);
  spec_set_free(&set);
  spec_faults_free(&faults);
  return may;
}

static json_t *variables_json(const Model__GitRepo *repo) {
  json_t *env = allocated(json_object());
  for (size_t i = 0; i < repo->n_env; i++)
    json_object_set_new(env, repo->env[i]->key, json_string(PB_STR(repo->env[i]->value)));
  return env;
}

/* Returns the last fetched commit if its specs were stored, even if a rollout failed. Otherwise returns "". */
static const char *applied_commit(const struct api_cache *cache) {
  const Model__GitState *state = git_state(cache, NULL);
  if (!state)
    return "";

  bool applied = strcmp(PB_STR(state->result), "deployed") == 0;
  struct api_records deploys = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; !applied && (deploy = api_next(&deploys));)
    applied = !deploy->partial && !deploy->returning && strcmp(PB_STR(deploy->commit), PB_STR(state->commit)) == 0;
  return applied ? PB_STR(state->commit) : "";
}

/* Returns {FIELD: HASH} for the fields whose current values are web UI edits. */
static json_t *edited_fields(const Model__ServiceSpec *spec, const Model__Service *service) {
  AUTO_JSON json_t *fields = declared_fields(spec, service);
  json_t *names = allocated(json_object());
  for (size_t i = 0; service->origins && i < service->origins->n_list; i++) {
    const Model__FieldOrigin *origin = service->origins->list[i];
    if (origin->edit && origin == field_origin(service->origins, fields, PB_STR(origin->field)))
      json_object_set_new(names, PB_STR(origin->field), json_string(PB_STR(origin->value)));
  }
  return names;
}

/* false: the request was answered. */
static bool has_valid_secrets(struct api_request *r) {
  json_t *secrets = json_object_get(r->json, "secrets"), *value;
  bool valid = !secrets || json_is_object(secrets);
  const char *name;
  json_object_foreach(secrets, name, value) {
    valid &= spec_secret_name_valid(name, strlen(name)) && json_is_string(value) && json_string_length(value) <= SECRETS_VALUE_MAX;
  }

  if (!valid)
    api_fail_with(r, ERR_INVALID, "`secrets` must map secret names to strings of at most %zu KiB", SECRETS_VALUE_MAX >> 10);
  return valid;
}

static json_t *change_task(struct api_request *r, const Model__GitRepo *repo, const Model__Service *service) {
  const char *message = json_text(r->json, "message");
  json_t *task = allocated(json_pack("{s:s, s:s, s:s, s:o}", "project", service->project, "name", service->name, "toml", json_text(r->json, "toml"),
                                     "message", *message ? json_string(message) : json_sprintf("Change %s/%s", service->project, service->name)));

  const Model__ServiceSpec *spec = api_service_spec(&r->api->cache, service);
  if (spec && r->if_match && strcmp(r->if_match, "*") != 0)
    json_object_update_new(task, allocated(json_pack("{s:o, s:o, s:s, s:s, s:o}", "edits", edited_fields(spec, service), "base",
                                                     declared_json(spec, service), "deployed", applied_commit(&r->api->cache), "environment",
                                                     PB_STR(repo->environment), "env", variables_json(repo))));
  return task;
}

void api_post_git_service(struct api_request *r) {
  const Model__Service *service = api_find_service(r);
  if (!service)
    return;
  const char *project = PB_STR(service->project), *toml = json_text_or_null(r->json, "toml"), *message = json_text(r->json, "message");
  api_audit_target(r, project, "%s/%s in the infra repository", project, r->param);
  const Model__GitRepo *repo = writable_repo(r);
  if (repo && (!toml || strlen(toml) > TEXT_MAX || strlen(message) > 2000))
    api_fail_with(r, ERR_INVALID, "`toml` must be the service definition (at most 256 KiB); `message` is limited to 2,000 characters");
  else if (repo && has_valid_secrets(r) && may_change(r, repo, project, toml))
    start_commit(r, "change", change_task(r, repo, service));
}

/* ---- new services ---- */

/* false: the request was answered. */
static bool sees_project(struct api_request *r) {
  if (!spec_name_valid(r->param))
    api_fail_with(r, ERR_INVALID, "a project name must be 1 to 63 lowercase letters, digits and hyphens");
  else if (!api_request_sees(r, r->param))
    api_fail_with(r, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, r->param);
  return !r->answered;
}

/* The repository's address and its messages may be about any project. */
void api_get_git_project(struct api_request *r) {
  static const Model__GitState none = MODEL__GIT_STATE__INIT;
  const struct api_cache *cache = &r->api->cache;
  const Model__GitRepo *repo = git_repo(cache);
  const Model__GitState *found = git_state(cache, NULL), *state = found ? found : &none;
  bool sees_all = !api_auth_is_limited(cache, &r->who);
  size_t len = strlen(r->param);
  if (!sees_project(r))
    return;
  struct api_json json = api_reply_json(r, 200);
  api_json_bool(&json, "has_repo", repo != NULL);
  api_json_str(&json, "repo", repo && sees_all ? repo->repo : "");
  api_json_bool(&json, "require_signed", repo && repo->require_signed);
  api_json_bool(&json, "has_key", secrets_has_git_key(cache, r->param));
  api_json_array(&json, "services");
  for (size_t i = 0; i < state->n_services; i++)
    if (strncmp(state->services[i], r->param, len) == 0 && state->services[i][len] == '/')
      api_json_str(&json, NULL, state->services[i] + len + 1);
  api_json_array_end(&json);

  AUTO_JSON json_t *rolled_back = push_rolled_back(cache, state);
  api_json_array(&json, "rolled_back");
  json_each(one, rolled_back) {
    const char *id = json_as_text(one);
    if (strncmp(id, r->param, len) == 0 && id[len] == '/')
      api_json_str(&json, NULL, id + len + 1);
  }
  api_json_array_end(&json);

  api_json_str(&json, "commit", PB_STR(state->commit));
  api_json_str(&json, "result", PB_STR(state->result));
  api_json_str(&json, "message", sees_all ? PB_STR(state->message) : "");
  api_reply_end(r);
}

/* -1: faults, or else err. */
static int read_addition(struct api_request *r, const Model__GitRepo *repo, struct spec_set *set, struct spec_faults *faults, struct err *err) {
  if (git_addition_check(r->json, err) < 0)
    return -1;
  int rc;
  if (git_addition_is_compose(r->json)) {
    json_t *body = allocated(json_pack("{s:{s:s, s:O, s:O*}}", "compose", "project", r->param, "files", json_object_get(r->json, "files"),
                                       "environment", json_object_get(r->json, "environment")));
    rc = deploy_body_read(body, set, faults);
    json_decref(body);
  } else if ((rc = git_addition_read_toml(r->json, r->param, set, faults)) == 0 && (rc = resolve_variables(r, repo, set, faults, err)) < 0) {
    spec_faults_free(faults);
    *faults = (struct spec_faults){0};
  }
  for (size_t i = 0; rc == 0 && i < set->service_count; i++)
    if (strcmp(set->services[i]->project, r->param) != 0)
      rc = err_set(err, ERR_INVALID, "%s does not belong to project %s", set->services[i]->name, r->param);
  return rc == 0 && !set->service_count ? err_set(err, ERR_INVALID, "the files define no service or job") : rc;
}

static json_t *addition_task(struct api_request *r, const Model__GitRepo *repo, const struct spec_set *set) {
  json_t *env = variables_json(repo);
  const char *message = json_text(r->json, "message");
  return allocated(json_pack("{s:s, s:s, s:o, s:O, s:b, s:o, s:O*, s:o}", "project", r->param, "environment", PB_STR(repo->environment), "env", env,
                             "files", json_object_get(r->json, "files"), "compose", git_addition_is_compose(r->json), "services",
                             spec_services_by_id(set), "secrets", json_object_get(set->secrets, r->param), "message",
                             *message ? json_string(message)
                                      : json_sprintf("Add %s/%s%s", r->param, set->services[0]->name, set->service_count > 1 ? " and others" : "")));
}

struct setting {
  struct api_request *request;
  struct own_request *own;
  json_t *task;
};

static void on_secrets_set(void *arg, int status, const json_t *answer) {
  struct setting *s = arg;
  char why[400];
  own_request_refusal(answer, why);
  if (status < 400)
    start_commit(s->request, "addition", json_incref(s->task));
  else
    api_fail_with(s->request, status >= 500 ? ERR_UNAVAILABLE : ERR_UNPROCESSABLE, "failed to set the secrets: %s", why);
  own_request_free(s->own);
  api_request_unref(s->request);
  json_decref(s->task);
  free(s);
}

/* The secrets come first: a database that starts without its password keeps the empty one. Takes task. */
static void set_secrets_and_commit(struct api_request *r, json_t *secrets, json_t *task) {
  if (!secrets) {
    start_commit(r, "addition", task);
    return;
  }
  const struct api_principal who = api_principal_of_project(r->who.name, API_ROLE_ADMIN, r->param); /* as for a deploy */
  struct setting *s = xmalloc(sizeof *s);
  char query[80];
  struct err err;
  snprintf(query, sizeof query, "project=%.64s", r->param);
  *s = (struct setting){.request = api_request_ref(r), .task = task};
  s->own = own_request_new(r->api, &who, "POST", "/api/v1/secrets", json_pack("{s:O}", "secrets", secrets), (const char *const[]){query, NULL},
                           on_secrets_set, s, &err);
  if (s->own)
    return;
  api_fail(r, &err);
  api_request_unref(r);
  json_decref(task);
  free(s);
}

struct addition {
  struct api_request *request;
  json_t *secrets, *task;
};

static void on_project_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  AUTO_FREE struct addition *addition = arg;
  (void)revision;
  if (err)
    api_fail(addition->request, err);
  else if (!succeeded)
    api_fail_with(addition->request, ERR_CONFLICT, "the project was changed at the same time: try again");
  else
    set_secrets_and_commit(addition->request, addition->secrets, TAKE(addition->task));

  json_decref(addition->secrets);
  json_decref(addition->task);
  api_request_unref(addition->request);
}

/* The commit's deploy does not know that the web UI has created the project, so its preview policy is stored first. Takes task. */
static void start_addition(struct api_request *r, const struct spec_set *set, json_t *secrets, json_t *task) {
  struct storec_txn *txn = storec_txn_new();
  struct project_edit edit = {.cache = &r->api->cache, .by = r->who.name, .now_ms = api_now_ms(r->api)};
  if (api_request_flag(r, "edit"))
    project_edit_isolate_new(&edit, set);
  project_edit_end(&edit, txn);

  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    set_secrets_and_commit(r, secrets, task);
    return;
  }

  struct addition *addition = xmalloc(sizeof *addition);
  *addition = (struct addition){api_request_ref(r), json_incref(secrets), task};
  api_commit(r->api, txn, on_project_stored, addition);
}

void api_post_git_project(struct api_request *r) {
  if (!sees_project(r))
    return;
  api_audit_target(r, r->param, "new services of %s in the infra repository", r->param);
  const Model__GitRepo *repo = writable_repo(r);
  if (!repo)
    return;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  int rc = read_addition(r, repo, &set, &faults, &err);
  json_t *secrets = rc == 0 ? deploy_secrets_changes(&r->api->cache, &r->api->keyring, &set) : NULL;
  if (faults.count)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  else if (rc < 0 || only_new_check(&r->api->cache, &set, secrets, &err) < 0)
    api_fail(r, &err);
  else if (plan_as_caller(r, &set, json_object_get(r->json, "files")))
    start_addition(r, &set, json_object_get(secrets, r->param), addition_task(r, repo, &set));
  json_decref(secrets);
  spec_faults_free(&faults);
  spec_set_free(&set);
}

/* ---- a target of backups ---- */

/* The cluster's [backup] with the request's target; the caller frees it. NULL: the request was answered. */
static json_t *section_with_target(struct api_request *r) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  json_t *section = api_backup_section(&r->api->cache), *body = allocated(json_pack("{s:{s:O}}", "cluster", "backup", section));
  if (!json_object_get(section, "targets"))
    json_object_set_new(section, "targets", json_array());
  json_array_append_new(json_object_get(section, "targets"), r->json ? json_incref(r->json) : json_object());
  if (spec_set_from_json(body, &set, &faults) < 0) {
    api_fail_faults(r, ERR_INVALID, &faults);
    json_decref(section);
    section = NULL;
  }
  json_decref(body);
  spec_set_free(&set);
  spec_faults_free(&faults);
  return section;
}

void api_post_git_backup_target(struct api_request *r) {
  api_audit_target(r, "", "cluster.toml in the infra repository");
  json_t *section = api_requires_all_projects(r) && writable_repo(r) ? section_with_target(r) : NULL;
  if (section)
    start_commit(r, "target", allocated(json_pack("{s:o, s:s}", "backup", section, "message", "Add a backup target")));
}
