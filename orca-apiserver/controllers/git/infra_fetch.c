/* Fetches the branch of the infra repository, and dispatches the result. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/state/records.h"

#define STORED_PARTS_MAX 8192 /* hashes in a request to orca-git, which has at most 1 MiB */

/* Records a fetch that failed or found nothing to deploy. Skips the write if the record is unchanged. */
static void store_fetch(struct infra_sync *s, const char *error) {
  if (*error)
    infra_requeue(s, s->serving_ms);

  const Model__GitState *old = git_state(s->ctx->cache, NULL);
  bool same_hosts = !s->hosts || (old && strcmp(PB_STR(old->known_hosts), s->hosts) == 0);
  if (same_hosts && strcmp(old ? PB_STR(old->fetch_error) : "", error) == 0) {
    infra_finish(s);
    return;
  }
  Model__GitState *state = infra_edit(s);
  api_set_text(&state->fetch_error, error);
  if (*error)
    log_warn("failed to fetch the infra repository", "error", error);
  infra_store(s, state, *error ? "git.fetch_failed" : NULL, error);
}

static void store_hashes(struct infra_sync *s, const json_t *answer) {
  Model__GitState *state = infra_edit(s);
  json_t *hashes = push_hashes(json_object_get(answer, "deploy"), json_object_get(answer, "encrypted"));
  push_remember(state, hashes);
  json_decref(hashes);
  infra_store(s, state, NULL, NULL);
}

void infra_on_fetched(void *arg, json_t *answer, const struct err *err) {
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
    infra_plan_drift(s, answer, fault ? fault : error);
  } else if (!git_repo(s->ctx->cache)) { /* [git] was removed meanwhile */
    infra_finish(s);
  } else if (infra_was_taken_over(s)) { /* the fetched commit may be older than the other master's */
    infra_abandon(s);
  } else if (*error && s->commit[0]) {
    infra_store_result(s, "failed", NULL, fault ? fault : error);
  } else if (*error || !json_object_get(answer, "deploy")) {
    store_fetch(s, error);
  } else if (s->only_hashes && state && strcmp(PB_STR(state->commit), s->commit) == 0) {
    store_hashes(s, answer);
  } else {
    infra_prepare_deploy(s, answer);
  }
}

json_t *infra_fetch_request(struct infra_sync *s, const Model__GitRepo *repo, struct err *err) {
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  bool anew = s->full || s->drift || !state || git_deploying_master(state);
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

/* A queued `git deploy` that a rollback has overtaken must not fail a later push with it. */
static bool deploys_whole(const struct infra_sync *s, const Model__GitState *state) {
  return s->whole_asked && !(s->asked_ms > s->whole_asked_ms && push_find_rollback(s->ctx->cache, state, s->whole_asked_ms));
}

static int64_t request_time_ms(const struct infra_sync *s, const Model__GitState *state) {
  if (s->whole)
    return s->whole_asked_ms;
  if (s->asked_ms)
    return infra_waiting_since_ms(s);

  /* The master of an interrupted deploy may have had queued pushes. */
  return state && git_deploying_master(state) ? state->ms : controller_now_ms(s->ctx);
}

void infra_start_fetch(struct infra_sync *s) {
  struct err err;
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  s->again = false;
  if (!repo && s->drift) {
    err_set(&err, ERR_UNPROCESSABLE, "no infra repository is configured: set [git] repo in cluster.toml");
    infra_finish_drift(s, NULL, &err);
    return;
  }
  if (!repo) {
    s->asked_ms = s->queued_ms = 0;
    s->asked = false;
    return;
  }

  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  s->previous_ms = state ? state->ms : 0;
  s->busy = true;
  json_t *request = infra_fetch_request(s, repo, &err);
  s->fetch = request ? git_task_start(s->ctx->loop, request, infra_on_fetched, s, &err) : NULL;
  if (!s->drift) {
    s->whole = deploys_whole(s, state);
    s->serving_ms = infra_waiting_since_ms(s);
    s->rollbacks_since_ms = request_time_ms(s, state);
    s->asked_ms = s->queued_ms = 0;
    s->asked = false;
    json_object_update(s->included, s->requested);
    json_object_clear(s->requested);
    s->full = s->whole_asked = s->forget_host = false;
  }
  if (!s->fetch)
    infra_on_fetched(s, NULL, &err);
}
