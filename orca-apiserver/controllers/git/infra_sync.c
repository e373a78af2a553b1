#include "orca-apiserver/controllers/git/infra_sync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/controllers/git/push_result.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/deploy/renamed_volumes.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/git/status_report.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/commands/command_runs.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/route_claims.h"

#define SOON (50 * NS_PER_MS)
#define STORE_AGAIN NS_PER_SEC
#define LOOK_AGAIN (30 * NS_PER_SEC)
#define DEFAULT_INTERVAL_MS 300000
#define DEPLOY_MAX_MS 1800000 /* then its master is taken for gone */
#define REHEARSALS_MAX 3u     /* production can change during each */
#define STORED_PARTS_MAX 8192 /* hashes in a request to orca-git, which has at most 1 MiB */
#define SHORT 10              /* characters of a commit in texts */

struct infra_sync {
  struct controller controller;
  const struct controller_context *ctx;
  struct git_task *fetch;
  struct status_reports statuses;
  struct own_request *deploy;
  struct push_rehearsal *rehearsal;
  char rehearsed[80];    /* its parameter for the deploy; "": it has not passed */
  unsigned rehearsals;   /* of the current commit */
  int64_t started_ms;    /* when its deploy began */
  infra_drift_fn *drift; /* waits for an answer; NULL: the current fetch is for a deploy */
  void *drift_arg;
  json_t *body, *names; /* of the deploy that is being started */
  json_t *hashes;       /* of its commit's parts: push_changes.h */
  json_t *encrypted;    /* its secrets.enc.toml that are still to be set: PROJECT → text */
  json_t *untried;      /* those of them that are still to be tried */
  json_t *repairs;      /* the unchanged files that are still to be compared with the cluster */
  json_t *drifted;      /* see infra_drift.secrets */
  json_t *requested;    /* {PROJECT/NAME: null} that the next fetch deploys even if they are unchanged */
  json_t *included;     /* the same for the current fetch */
  json_t *consumed;     /* the same for the current deploy */
  bool checked;         /* a dry run has shown that the deploy is accepted */
  char secrets_of[65];  /* the project whose file is being sent */
  char commit[80], subject[200], confirmed[80];
  char *hosts;          /* the git host's SSH keys, of the last fetch */
  uint8_t settings[32]; /* hash of [git] when it was used last */
  bool asked;           /* by a push or a user: else only one master looks at the branch */
  bool whole_asked;     /* by `git deploy`: the next deploy also takes back what was changed by hand */
  bool whole;           /* the current one does */
  bool only_hashes;     /* the current fetch is for the hashes of the deployed commit, which an earlier release has not stored */
  bool atomic;          /* the current deploy returns when it fails */
  bool repeated;        /* it had been interrupted */
  bool stays;           /* its changes are in the cluster */
  bool busy, again, full, forget_host;
};

/* The current task is over. */
static void finish(struct infra_sync *s) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  json_decref(s->body);
  json_decref(s->names);
  s->body = s->names = NULL;
  s->busy = false;
  if (s->again)
    controller_run_in(&s->controller, SOON);
  else if (repo)
    controller_run_in(&s->controller, (int64_t)PB_GET(repo, interval_ms, DEFAULT_INTERVAL_MS) * NS_PER_MS);
}

/* ---- the commit's status on the git host ---- */

/* state: success, failure or pending. */
static void set_status(struct infra_sync *s, const char *state, const char *text) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  const Model__ClusterSpec *cluster = api_cache_cluster(s->ctx->cache, NULL);
  char context[80];
  if (!repo)
    return;
  snprintf(context, sizeof context, "orca/%.60s", *PB_STR(cluster->name) ? cluster->name : "deploy");
  status_report_send(&s->statuses,
                     &(struct status_report){.repo = repo->repo, .commit = s->commit, .context = context, .state = state, .text = text});
}

/* ---- the record ---- */

/* A copy of the record, or a new one. */
static Model__GitState *edit(struct infra_sync *s) {
  Model__GitState *state = api_copy_or_new(git_state(s->ctx->cache, NULL), &model__git_state__descriptor);
  if (s->hosts)
    api_set_text(&state->known_hosts, s->hosts);
  return state;
}

static void set_names(char ***list, size_t *count, const json_t *names) {
  free_strings(*list, *count);
  *count = json_array_size(names);
  *list = xcalloc(*count + 1, sizeof **list);
  for (size_t i = 0; i < *count; i++)
    (*list)[i] = xstrdup(json_string_value(json_array_get(names, i)));
}

/* The same with how the current commit stands. services: NULL keeps the list. */
static Model__GitState *edit_commit(struct infra_sync *s, const char *result, const json_t *services) {
  Model__GitState *state = edit(s);
  api_set_text(&state->commit, s->commit);
  api_set_text(&state->subject, s->subject);
  api_set_text(&state->result, result);
  PB_SET(state, ms, controller_now_ms(s->ctx));
  set_names(&state->unchanged, &state->n_unchanged, NULL);
  if (services)
    set_names(&state->services, &state->n_services, services);
  return state;
}

static void start_deploy(struct infra_sync *s);
static void on_fetched(void *arg, json_t *answer, const struct err *err);
static json_t *request_of(struct infra_sync *s, const Model__GitRepo *repo, struct err *err);

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct infra_sync *s = arg;
  (void)succeeded;
  s->again |= err != NULL;
  if (!err && s->body)
    start_deploy(s);
  else
    finish(s);
}

/* Writes the record, with an event where kind is not NULL. Takes state. */
static void store(struct infra_sync *s, Model__GitState *state, const char *kind, const char *message) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  if (repo) {
    struct storec_txn *txn = storec_txn_new();
    api_set_text(&state->repo, repo->repo);
    storec_put_message(txn, KEY_GIT, &state->base, 0);
    if (kind)
      writer_service_event(s->ctx->writer, txn, NULL, kind, "", "", "%s", message);
    controller_commit(&s->controller, txn);
  } else { /* [git] was removed meanwhile */
    s->again = true;
    finish(s);
  }
  pb_free(state);
}

/* The end of a commit's way: deployed, failed or held. */
static void store_result(struct infra_sync *s, const char *result, const json_t *services, const char *text) {
  char message[600], kind[32];
  Model__GitState *state = edit_commit(s, result, services);
  snprintf(kind, sizeof kind, "git.%s", result);
  text_format_elided(message, sizeof message, "commit %.*s (%.100s)%s%s", SHORT, s->commit, s->subject, *text ? ": " : "", text);
  if (s->stays)
    push_remember(state, s->hashes);
  s->stays = false;
  api_set_text(&state->message, text);
  api_set_text(&state->fetch_error, "");
  json_decref(s->body);
  s->body = NULL;
  set_status(s, strcmp(result, "deployed") == 0 ? "success" : strcmp(result, "held") == 0 ? "pending" : "failure", *text ? text : "deployed");
  store(s, state, kind, message);
}

/* ---- the deploy ---- */

/* Who may push to the branch is an admin. A commit from the page is checked with its author's rights before it is pushed. */
static int call(struct infra_sync *s, const char *path, json_t *body, const char *const *query, own_request_fn *done, struct err *err) {
  const struct api_principal who = api_principal_of_cluster(GIT_ACTOR);
  const struct controller_request request = {
      .who = &who, .method = "POST", .path = path, .body = body, .query = query, .by_git = true, .done = done, .arg = s};
  s->deploy = s->ctx->requests->start(s->ctx->host, &request, err);
  return s->deploy ? 0 : -1;
}

static void on_deployed(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  if (status == 409 && *s->rehearsed && s->rehearsals < REHEARSALS_MAX) {
    own_request_free(TAKE(s->deploy));
    s->rehearsed[0] = 0;
    start_deploy(s);
    return;
  }

  char why[400] = "";
  bool ok = status < 400 && json_flag(answer, "ok");
  if (!ok)
    push_explain_failure(status, answer, why);
  ok = ok && !push_has_earlier_failure(s->ctx->cache, why);
  /* A refused deploy has changed nothing. One that was repeated after an interruption has no record of its own, which would say `returned`. */
  s->stays =
      status < 400 && !json_flag(answer, "returned") && !push_has_returned_service(answer) && !(s->atomic && s->repeated && !json_flag(answer, "ok"));
  own_request_free(s->deploy);
  s->deploy = NULL;
  store_result(s, ok ? "deployed" : "failed", s->stays ? s->names : NULL, why);
}

static void on_secrets(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  char why[500];
  text_format_elided(why, sizeof why, "services/%s/" SPEC_ENCRYPTED_SECRETS ": %s", s->secrets_of, json_text(answer, "error"));
  own_request_free(s->deploy);
  s->deploy = NULL;
  if (status < 400)
    start_deploy(s);
  else
    store_result(s, "failed", NULL, why);
}

/* A file that has become unreadable, for example after `git key --new`, does not block pushes that leave it unchanged. */
static void on_repaired(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  bool unreadable = status == 403 || status == 422;
  if (unreadable)
    log_warn("failed to compare unchanged secrets", "project", s->secrets_of, "error", json_text(answer, "error"));

  on_secrets(s, unreadable ? 200 : status, answer);
}

/* Sends the next of these secrets.enc.toml. flag: of the request, or NULL. */
static int send_secrets(struct infra_sync *s, json_t *files, const char *flag, own_request_fn *done, struct err *err) {
  void *first = json_object_iter(files);
  char project[80];
  snprintf(project, sizeof project, "project=%.64s", json_object_iter_key(first));
  snprintf(s->secrets_of, sizeof s->secrets_of, "%.64s", json_object_iter_key(first));
  json_t *body = json_pack("{s:O}", "file", json_object_iter_value(first));
  json_object_del(files, json_object_iter_key(first));
  return call(s, "/api/v1/secrets/encrypted", body, (const char *const[]){project, flag, NULL}, done, err);
}

static void on_checked(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  if (status >= 400) {
    on_deployed(s, status, answer);
    return;
  }
  own_request_free(s->deploy);
  s->deploy = NULL;
  s->checked = true;
  start_deploy(s);
}

/* During a long rehearsal, [git] may have been removed, or another master may have taken over and deployed a newer commit. */
static bool is_abandoned(const struct infra_sync *s) {
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  return !git_repo(s->ctx->cache) || (state && state->ms > s->started_ms && strcmp(PB_STR(state->node), s->ctx->config->name) != 0);
}

static void replace_commit(struct infra_sync *s, json_t *answer) {
  set_status(s, "failure", PUSH_SUPERSEDED);
  json_decref(TAKE(s->body));
  json_decref(TAKE(s->names));
  json_object_update(s->included, s->consumed);

  bool repeated = s->repeated; /* the dropped commit does not count as an interrupted deploy */
  on_fetched(s, answer, NULL);
  s->repeated = repeated;
}

static void on_head(void *arg, json_t *answer, const struct err *err) {
  struct infra_sync *s = arg;
  const char *error = err ? err->msg : json_text(answer, "error"), *head = json_text(answer, "commit");
  s->fetch = NULL;

  if (is_abandoned(s)) {
    finish(s);
  } else if (*head && strcmp(head, s->commit) != 0) {
    replace_commit(s, answer);
  } else if (*error) {
    AUTO_FREE char *why = xasprintf(PUSH_HEAD_UNKNOWN ": %s; run `orcactl git deploy` to retry", error);
    store_result(s, "failed", NULL, why);
  } else {
    start_deploy(s);
  }
}

/* Asks the Git host, because a webhook may be missing or may have reached another master. */
static void check_head(struct infra_sync *s) {
  struct err err;
  json_t *request = request_of(s, git_repo(s->ctx->cache), &err);
  if (request) {
    json_object_update_new(request, allocated(json_pack("{s:s, s:b}", "last", s->commit, "again", false)));
    s->fetch = git_task_start(s->ctx->loop, request, on_head, s, &err);
  }
  if (!s->fetch)
    on_head(s, NULL, &err);
}

static void on_rehearsed(void *arg, const char *parameter, int status, const char *error) {
  struct infra_sync *s = arg;
  (void)status;
  push_rehearsal_free(TAKE(s->rehearsal));

  if (is_abandoned(s)) {
    finish(s);
    return;
  }
  if (error) {
    s->stays = false;
    store_result(s, "failed", NULL, error);
    return;
  }

  api_text_copy(s->rehearsed, sizeof s->rehearsed, parameter);
  if (push_was_rehearsed(parameter))
    check_head(s);
  else
    start_deploy(s);
}

static int rehearse(struct infra_sync *s, const char *overwrite, struct err *err) {
  const struct api_principal who = api_principal_of_cluster(GIT_ACTOR);
  const char *const query[] = {"prune", "allow_empty", overwrite, NULL};
  const struct controller_request request = {.who = &who, .method = "POST", .body = json_copy(s->body), .query = query, .by_git = true, .arg = s};
  if (s->encrypted)
    json_object_set(request.body, "encrypted_secrets", s->encrypted);

  s->rehearsals++;
  s->rehearsal = push_rehearsal_start(s->ctx, request, on_rehearsed, err);
  return s->rehearsal ? 0 : -1;
}

/* Takes the next step. Secrets are set only when the deploy is accepted and all of their files can be read: a refused push changes nothing. */
static void start_deploy(struct infra_sync *s) {
  struct err err;
  const char *overwrite = s->whole ? "overwrite" : "overwrite=false";
  int rc;
  if (!*s->rehearsed && push_may_need_rehearsal(s->ctx->cache, s->body, NULL)) {
    rc = rehearse(s, overwrite, &err);
  } else if (!json_object_size(s->encrypted) && !json_object_size(s->repairs)) {
    const char *const query[] = {
        "wait", "prune", "allow_empty", overwrite, s->atomic ? "atomic" : "atomic=false", *s->rehearsed ? s->rehearsed : NULL, NULL};
    rc = call(s, "/api/v1/deploy", *s->rehearsed ? json_incref(s->body) : TAKE(s->body), query, on_deployed, &err);
  } else if (!s->checked) {
    rc = call(s, "/api/v1/deploy", json_incref(s->body), (const char *const[]){"dry_run", "prune", "allow_empty", overwrite, NULL}, on_checked, &err);
  } else if (json_object_size(s->untried)) {
    rc = send_secrets(s, s->untried, "dry_run", on_secrets, &err);
  } else if (json_object_size(s->encrypted)) {
    rc = send_secrets(s, s->encrypted, NULL, on_secrets, &err);
  } else {
    rc = send_secrets(s, s->repairs, "repair", on_repaired, &err);
  }
  if (rc < 0)
    store_result(s, "failed", NULL, err.msg);
}

static void list_removed(const json_t *removed, size_t before, char out[400]) {
  size_t i;
  json_t *one;
  int used = snprintf(out, 400, "it removes %zu of %zu services (", json_array_size(removed), before);
  json_array_foreach(removed, i, one) if (used < 250) used +=
      snprintf(out + used, 400 - (size_t)used, "%s%.60s", i ? ", " : "", json_string_value(one));
  snprintf(out + used, 400 - (size_t)used, "): run `orcactl deploy --confirm` to proceed");
}

struct volume_check {
  const json_t *removed; /* PROJECT/NAME */
  char *text;
};

static bool push_removes(void *arg, const char *project, const char *name) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", project, name);
  json_each(one, ((struct volume_check *)arg)->removed) if (strcmp(json_as_text(one), id) == 0) return true;
  return false;
}

static void hold_for_volume(void *arg, const char *text, bool with_service) {
  if (with_service)
    text_format_elided(((struct volume_check *)arg)->text, 400,
                       "%s. Once the rename has succeeded, or to start empty, run `orcactl deploy --confirm`", text);
}

/* A body that can't be read is refused by the deploy itself. */
static bool leaves_volume_behind(const struct api_cache *cache, const json_t *body, const json_t *removed, char text[400]) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  *text = 0;
  if (json_array_size(removed) && spec_set_from_json(body, &set, &faults) == 0)
    renamed_volumes_find(cache, &set, &(struct renamed_volumes){push_removes, hold_for_volume, &(struct volume_check){removed, text}, NULL});
  spec_set_free(&set);
  spec_faults_free(&faults);
  return *text;
}

/* The commit's own [git] decides, so that it holds for the push that sets it. */
static bool is_atomic(const struct api_cache *cache, const json_t *body) {
  const json_t *git = json_object_get(json_object_get(body, "cluster"), "git");
  return git ? json_flag(git, "atomic") : git_repo(cache)->atomic;
}

/* A sync also deploys the services that the commit leaves unchanged. The deploy itself discards the edits, and reports invalid entries. */
static bool has_new_sync(const struct api_cache *cache, const json_t *body) {
  AUTO_JSON json_t *commands = allocated(json_pack("{s:O*}", "commands", json_object_get(body, "commands")));
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  return spec_set_from_json(commands, &set, &faults) == 0 && command_sync_is_due(cache, set.commands);
}

/* Stores which services the deploy concerns before it starts: if it is interrupted, those that leave the repository are still known. */
static void prepare_deploy(struct infra_sync *s, const json_t *answer) {
  const Model__GitState *old = git_state(s->ctx->cache, NULL);
  size_t before = 0;
  char text[400];
  json_t *body = json_object_get(answer, "deploy"), *names = git_deploy_names(old, body);
  json_t *removed = names ? git_removed_names(s->ctx->cache, old, names, &before) : NULL, *all = names ? json_copy(names) : NULL;
  bool confirmed = strcmp(s->commit, s->confirmed) == 0;
  if (!confirmed && leaves_volume_behind(s->ctx->cache, body, removed, text)) {
    store_result(s, "held", NULL, text);
  } else if (!confirmed && removed && json_array_size(removed) * 2 > before) {
    list_removed(removed, before, text);
    store_result(s, "held", NULL, text);
  } else if (names) {
    json_array_extend(all, removed);
    Model__GitState *state = edit_commit(s, "deploying", all);
    api_set_text(&state->message, "");
    api_set_text(&state->node, s->ctx->config->name);
    s->body = json_incref(body);
    s->repeated = old && strcmp(PB_STR(old->result), "deploying") == 0;
    s->atomic = is_atomic(s->ctx->cache, body);
    s->names = json_incref(names);
    json_decref(s->encrypted);
    s->encrypted = json_incref(json_object_get(answer, "encrypted"));
    json_decref(s->hashes);
    s->hashes = push_hashes(body, s->encrypted);
    AUTO_JSON json_t *all_files = json_copy(s->encrypted);
    AUTO_JSON json_t *compared = allocated(json_copy(s->hashes));
    json_object_update(compared, s->included); /* null matches no hash */
    json_decref(s->consumed);
    s->consumed = allocated(json_copy(s->included));
    json_object_clear(s->included);
    bool whole = s->whole || has_new_sync(s->ctx->cache, body);
    json_t *unchanged = push_leave_out_unchanged(whole ? NULL : old, compared, body, s->encrypted);
    json_decref(s->repairs);
    s->repairs = push_unchanged_secrets(body, all_files, s->encrypted);
    set_names(&state->unchanged, &state->n_unchanged, unchanged);
    json_decref(unchanged);
    json_decref(s->untried);
    s->untried = json_object_size(s->encrypted) > 1 ? json_copy(s->encrypted) : NULL;
    s->checked = false;
    s->rehearsed[0] = 0;
    s->rehearsals = 0;
    s->started_ms = state->ms;
    bool forced = json_is_true(json_object_get(answer, "forced"));
    snprintf(text, sizeof text, "the branch was force-pushed and no longer contains commit %.*s", SHORT, old ? PB_STR(old->commit) : "");
    const char *differs = json_text_or_null(answer, "differs");
    store(s, state, forced ? "git.forced" : differs ? "git.differs" : NULL, forced || !differs ? text : differs);
  } else {
    store_result(s, "failed", NULL, "not enough memory for the deploy");
  }
  json_decref(names);
  json_decref(removed);
  json_decref(all);
}

/* ---- what differs ---- */

/* One of drift and err is NULL. */
static void finish_drift(struct infra_sync *s, const struct infra_drift *drift, const struct err *err) {
  s->drift(s->drift_arg, drift, err);
  s->drift = NULL;
  finish(s);
}

static void on_plan(void *arg, int status, const json_t *plan) {
  struct infra_sync *s = arg;
  struct own_request *request = s->deploy; /* owns the plan */
  char *changes = json_dumps(json_object_get(plan, "changes"), JSON_COMPACT);
  s->deploy = NULL;
  if (status >= 400 || !changes) {
    char why[400];
    struct err err;
    push_explain_failure(status, plan, why);
    err_set(&err, ERR_UNPROCESSABLE, "the repository can't be deployed: %s", why);
    finish_drift(s, NULL, &err);
  } else {
    AUTO_FREE char *secrets = allocated(json_dumps(s->drifted, JSON_COMPACT));
    const struct infra_drift drift = {.commit = s->commit,
                                      .subject = s->subject,
                                      .changes = changes,
                                      .secrets = secrets,
                                      .cluster_changed = json_is_true(json_object_get(plan, "cluster_changed"))};
    finish_drift(s, &drift, NULL);
  }
  free(changes);
  own_request_free(request);
}

static void continue_drift(struct infra_sync *s);

static void on_compared(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  json_t *changed = json_object_get(answer, "changed");
  if (status >= 400)
    json_array_append_new(s->drifted, json_pack("{s:s, s:[], s:s}", "project", s->secrets_of, "changed", "error", json_text(answer, "error")));
  else if (json_array_size(changed))
    json_array_append_new(s->drifted, json_pack("{s:s, s:O, s:s}", "project", s->secrets_of, "changed", changed, "error", ""));

  own_request_free(TAKE(s->deploy));
  continue_drift(s);
}

static void continue_drift(struct infra_sync *s) {
  static const char *const query[] = {"dry_run", "prune", "allow_empty", "overwrite", NULL};
  struct err err;
  int rc;
  if (json_object_size(s->encrypted))
    rc = send_secrets(s, s->encrypted, "dry_run", on_compared, &err);
  else
    rc = call(s, "/api/v1/deploy", TAKE(s->body), query, on_plan, &err);

  if (rc < 0)
    finish_drift(s, NULL, &err);
}

static void plan_drift(struct infra_sync *s, const json_t *answer, const char *error) {
  struct err err;
  if (*error) {
    err_set(&err, ERR_UNAVAILABLE, "the infra repository can't be read: %s", error);
    finish_drift(s, NULL, &err);
    return;
  }

  json_decref(s->encrypted);
  json_decref(s->drifted);
  s->encrypted = json_incref(json_object_get(answer, "encrypted"));
  s->drifted = allocated(json_array());
  s->body = json_incref(json_object_get(answer, "deploy"));
  continue_drift(s);
}

/* ---- the fetch ---- */

/* Nothing to deploy, or the repository can't be fetched: the record changes only when that is news. */
static void store_fetch(struct infra_sync *s, const char *error) {
  const Model__GitState *old = git_state(s->ctx->cache, NULL);
  bool same_hosts = !s->hosts || (old && strcmp(PB_STR(old->known_hosts), s->hosts) == 0);
  if (same_hosts && strcmp(old ? PB_STR(old->fetch_error) : "", error) == 0) {
    finish(s);
    return;
  }
  Model__GitState *state = edit(s);
  api_set_text(&state->fetch_error, error);
  if (*error)
    log_warn("failed to fetch the infra repository", "error", error);
  store(s, state, *error ? "git.fetch_failed" : NULL, error);
}

static void store_hashes(struct infra_sync *s, const json_t *answer) {
  Model__GitState *state = edit(s);
  json_t *hashes = push_hashes(json_object_get(answer, "deploy"), json_object_get(answer, "encrypted"));
  push_remember(state, hashes);
  json_decref(hashes);
  store(s, state, NULL, NULL);
}

static void on_fetched(void *arg, json_t *answer, const struct err *err) {
  struct infra_sync *s = arg;
  const char *error = err ? err->msg : json_text(answer, "error"), *fault = json_string_value(json_array_get(json_object_get(answer, "faults"), 0));
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  s->fetch = NULL;
  api_text_copy(s->commit, sizeof s->commit, json_text(answer, "commit"));
  api_text_copy(s->subject, sizeof s->subject, json_text(answer, "subject"));
  if (*json_text(answer, "known_hosts")) {
    free(s->hosts);
    s->hosts = xstrdup(json_text(answer, "known_hosts"));
  }
  if (s->drift) {
    plan_drift(s, answer, fault ? fault : error);
  } else if (!git_repo(s->ctx->cache)) { /* [git] was removed meanwhile */
    finish(s);
  } else if (*error && s->commit[0]) {
    store_result(s, "failed", NULL, fault ? fault : error);
  } else if (*error || !json_object_get(answer, "deploy")) {
    store_fetch(s, error);
  } else if (s->only_hashes && state && strcmp(PB_STR(state->commit), s->commit) == 0) {
    store_hashes(s, answer);
  } else {
    prepare_deploy(s, answer);
  }
}

static json_t *request_of(struct infra_sync *s, const Model__GitRepo *repo, struct err *err) {
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  bool anew = s->full || s->drift || !state || strcmp(PB_STR(state->result), "deploying") == 0;
  s->only_hashes = !anew && !state->n_deployed && strcmp(PB_STR(state->result), "deployed") == 0;
  anew |= s->only_hashes;
  char home[PATH_MAX];
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  json_t *env = json_object(), *signers = json_array(), *registries = registry_login_all(s->ctx->cache, s->ctx->keyring), *request = NULL;
  for (size_t i = 0; i < repo->n_env; i++)
    json_object_set_new(env, repo->env[i]->key, json_string(PB_STR(repo->env[i]->value)));
  for (size_t i = 0; i < repo->n_signers; i++)
    json_array_append_new(signers, json_string(repo->signers[i]));
  if (git_home(s->ctx->config, home, err) == 0 && deploy_key_private(s->ctx->cache, s->ctx->keyring, "", &key, err) == 0) {
    request =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:s, s:s, s:O, s:b, s:O, s:O}", "home", home, "repo", repo->repo, "branch",
                  *PB_STR(repo->branch) ? repo->branch : "main", "environment", PB_STR(repo->environment), "last", state ? PB_STR(state->commit) : "",
                  "again", anew, "key", buf_str(&key), "known_hosts", state && !s->forget_host ? PB_STR(state->known_hosts) : "", "env", env,
                  "require_signed", repo->require_signed, "signers", signers, "registries", registries);
    if (!request)
      err_set(err, ERR_MEMORY, "not enough memory for a fetch");
    else
      json_object_set_new(request, "stored_parts", api_stored_parts(s->ctx->cache, STORED_PARTS_MAX));
  }
  json_decref(env);
  json_decref(signers);
  json_decref(registries);
  buf_wipe(&key);
  return request;
}

static void start_fetch(struct infra_sync *s) {
  struct err err;
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  s->again = false;
  if (!repo && s->drift) {
    err_set(&err, ERR_UNPROCESSABLE, "no infra repository is configured: set [git] repo in cluster.toml");
    finish_drift(s, NULL, &err);
    return;
  }
  if (!repo)
    return;
  s->busy = true;
  json_t *request = request_of(s, repo, &err);
  s->fetch = request ? git_task_start(s->ctx->loop, request, on_fetched, s, &err) : NULL;
  if (!s->drift) {
    s->whole = s->whole_asked;
    json_object_update(s->included, s->requested);
    json_object_clear(s->requested);
    s->full = s->whole_asked = s->forget_host = false;
  }
  if (!s->fetch)
    on_fetched(s, NULL, &err);
}

/* Whether another master deploys now, or is the one that looks at the branch: the scheduler's. */
static bool is_of_another(const struct infra_sync *s) {
  const struct api_cache *cache = s->ctx->cache;
  const Model__GitState *state = git_state(cache, NULL);
  bool deploying = state && strcmp(PB_STR(state->result), "deploying") == 0 && strcmp(PB_STR(state->node), s->ctx->config->name) != 0 &&
                   controller_now_ms(s->ctx) - state->ms < DEPLOY_MAX_MS;
  return deploying || (!s->asked && !controller_leads(s->ctx));
}

static void on_timer(void *arg) {
  struct infra_sync *s = arg;
  if (!s->ctx->store->is_connected(s->ctx->host)) {
    controller_run_in(&s->controller, STORE_AGAIN);
  } else if (!s->busy && is_of_another(s)) {
    controller_run_in(&s->controller, s->asked ? STORE_AGAIN : LOOK_AGAIN);
  } else if (!s->busy) {
    s->asked = false;
    start_fetch(s);
  }
}

/* ---- from outside ---- */

static void check_branch(struct infra_sync *s) {
  s->again = s->busy;
  if (!s->busy)
    controller_run_in(&s->controller, 0);
}

void infra_sync_now(const struct controller_set *set) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;
  s->asked = true;
  check_branch(s);
}

void infra_sync_service(const struct controller_set *set, const char *project, const char *name) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;

  AUTO_FREE char *id = xasprintf("%s/%s", project, name);
  json_object_set_new(s->requested, id, json_null());
  s->full = true;
  infra_sync_now(set);
}

void infra_sync_again(const struct controller_set *set, bool confirm) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  if (confirm && state && strcmp(PB_STR(state->result), "held") == 0)
    snprintf(s->confirmed, sizeof s->confirmed, "%s", PB_STR(state->commit));
  s->whole_asked |= !confirm;
  s->full = true;
  infra_sync_now(set);
}

void infra_sync_forget_host(const struct controller_set *set) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;
  s->forget_host = true;
  infra_sync_now(set);
}

bool infra_sync_is_busy(const struct controller_set *set) {
  const struct infra_sync *s = controllers_find(set, &git_controller);
  return s && (s->busy || s->again || (s->full && loop_timer_is_set(&s->controller.timer)));
}

static void follow_settings(void *arg) {
  struct infra_sync *s = arg;
  static const uint8_t none[32];
  struct buf packed = BUF_INIT((size_t)1 << 20);
  uint8_t hash[32];
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  if (!repo)
    return;
  pb_pack(&repo->base, &packed);
  crypto_sha256(buf_str(&packed), packed.len, hash);
  buf_free(&packed);
  if (memcmp(hash, s->settings, sizeof hash) == 0)
    return;
  s->full |= memcmp(s->settings, none, sizeof none) != 0; /* not after a restart */
  memcpy(s->settings, hash, sizeof hash);
  check_branch(s);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  const struct infra_sync *s = arg;
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_CLUSTER && s->ctx->store->is_connected(s->ctx->host)) /* otherwise they are followed at the connection */
    follow_settings(arg);
}

void infra_sync_drift(const struct controller_set *set, infra_drift_fn *done, void *arg) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  struct err err;
  if (!s || s->busy) {
    err_set(&err, ERR_BUSY, "the infra repository is being deployed: try again in a moment");
    done(arg, NULL, &err);
    return;
  }
  s->drift = done;
  s->drift_arg = arg;
  start_fetch(s);
}

static void stop(void *arg) {
  struct infra_sync *s = arg;
  git_task_cancel(s->fetch);
  status_reports_close(&s->statuses);
  push_rehearsal_free(s->rehearsal);
  own_request_free(s->deploy);
  if (s->drift)
    s->drift(s->drift_arg, NULL, NULL);
  json_decref(s->body);
  json_decref(s->names);
  json_decref(s->encrypted);
  json_decref(s->untried);
  json_decref(s->repairs);
  json_decref(s->drifted);
  json_decref(s->requested);
  json_decref(s->included);
  json_decref(s->consumed);
  json_decref(s->hashes);
  free(s->hosts);
}

static void start(void *arg) {
  struct infra_sync *s = arg;
  s->ctx = s->statuses.ctx = s->controller.ctx;
  s->requested = allocated(json_object());
  s->included = allocated(json_object());
}

const struct controller_ops git_controller = {
    .size = sizeof(struct infra_sync),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
    .changed = on_changed,
    .synced = follow_settings,
    .not_stored = "failed to store the infra repository state",
};
