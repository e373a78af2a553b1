/* Rehearses a commit of the infra repository, sets its secrets and deploys it. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/controllers/git/push_result.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/rest/own_request.h"

#define REHEARSALS_MAX 3u /* production can change during each */

int infra_post(struct infra_sync *s, const char *path, json_t *body, const char *const *query, own_request_fn *done, struct err *err) {
  const struct api_principal who = api_principal_of_cluster(GIT_ACTOR);
  const struct controller_request request = {
      .who = &who, .method = "POST", .path = path, .body = body, .query = query, .by_git = true, .done = done, .arg = s};
  s->deploy = s->ctx->requests->start(s->ctx->host, &request, err);
  return s->deploy ? 0 : -1;
}

static void end_deploy(struct infra_sync *s, const char *result, const json_t *services, const char *text) {
  if (infra_was_taken_over(s))
    infra_abandon(s);
  else
    infra_store_result(s, result, services, text);
}

static bool is_refusal(int status) {
  return status >= 400 && status < 500;
}

static bool has_omitted_project(const struct infra_sync *s, char why[400]) {
  const char *blocked = s->omits_blocked ? push_find_blocked(git_state(s->ctx->cache, NULL)) : NULL;
  if (!blocked)
    return false;

  struct err err;
  push_refuse_for_rollback(blocked, &err);
  text_format_elided(why, 400, "%s; other projects were deployed, except for removals", err.msg);
  return true;
}

static void on_deployed(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  if (status == 409 && *s->rehearsed && s->rehearsals < REHEARSALS_MAX) {
    own_request_free(TAKE(s->deploy));
    s->rehearsed[0] = 0;
    infra_advance_deploy(s);
    return;
  }

  s->may_have_changed |= !is_refusal(status);

  char why[400] = "";
  bool ok = status < 400 && json_flag(answer, "ok");
  if (!ok)
    push_explain_failure(status, answer, why);
  ok = ok && !has_omitted_project(s, why) && !push_has_earlier_failure(s->ctx->cache, s->hashes, why);
  /* A refused deploy has changed nothing. One that was repeated after an interruption has no record of its own, which would say `returned`. */
  s->stays =
      status < 400 && !json_flag(answer, "returned") && !push_has_returned_service(answer) && !(s->atomic && s->repeated && !json_flag(answer, "ok"));
  own_request_free(s->deploy);
  s->deploy = NULL;
  end_deploy(s, ok ? "deployed" : "failed", s->stays ? s->names : NULL, why);
}

static void on_secrets(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  char why[500];
  text_format_elided(why, sizeof why, "services/%s/" SPEC_ENCRYPTED_SECRETS ": %s", s->secrets_of, json_text(answer, "error"));
  own_request_free(s->deploy);
  s->deploy = NULL;
  if (status < 400)
    infra_advance_deploy(s);
  else
    end_deploy(s, "failed", NULL, why);
}

static void on_secrets_set(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  s->may_have_changed |= !is_refusal(status);
  on_secrets(s, status, answer);
}

/* A file that has become unreadable, for example after `git key --new`, does not block pushes that leave it unchanged. */
static void on_repaired(void *arg, int status, const json_t *answer) {
  struct infra_sync *s = arg;
  bool unreadable = status == 403 || status == 422;
  if (unreadable)
    log_warn("failed to compare unchanged secrets", "project", s->secrets_of, "error", json_text(answer, "error"));

  on_secrets(s, unreadable ? 200 : status, answer);
}

int infra_send_secrets(struct infra_sync *s, json_t *files, const char *flag, own_request_fn *done, struct err *err) {
  void *first = json_object_iter(files);
  char project[80];
  snprintf(project, sizeof project, "project=%.64s", json_object_iter_key(first));
  snprintf(s->secrets_of, sizeof s->secrets_of, "%.64s", json_object_iter_key(first));
  json_t *body = json_pack("{s:O}", "file", json_object_iter_value(first));
  json_object_del(files, json_object_iter_key(first));
  return infra_post(s, "/api/v1/secrets/encrypted", body, (const char *const[]){project, flag, NULL}, done, err);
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
  infra_advance_deploy(s);
}

/* [git] may also have been removed during a long rehearsal. */
static bool is_abandoned(const struct infra_sync *s) {
  return !git_repo(s->ctx->cache) || infra_was_taken_over(s);
}

static void replace_commit(struct infra_sync *s, json_t *answer) {
  infra_report_status(s, "failure", PUSH_SUPERSEDED);
  json_decref(TAKE(s->body));
  json_decref(TAKE(s->names));
  json_object_update(s->included, s->consumed);

  if (push_find_rollback(s->ctx->cache, git_state(s->ctx->cache, NULL), s->rollbacks_since_ms))
    s->whole = false;

  bool repeated = s->repeated; /* the dropped commit does not count as an interrupted deploy */
  infra_on_fetched(s, answer, NULL);
  s->repeated = repeated;
  if (!s->whole)
    s->rollbacks_since_ms = s->asked_ms ? infra_waiting_since_ms(s) : controller_now_ms(s->ctx);
  if (s->body) /* the new commit contains the queued pushes */
    s->queued_ms = 0;
}

static void on_head(void *arg, json_t *answer, const struct err *err) {
  struct infra_sync *s = arg;
  const char *error = err ? err->msg : json_text(answer, "error"), *head = json_text(answer, "commit");
  s->fetch = NULL;

  if (is_abandoned(s)) {
    infra_abandon(s);
  } else if (*head && strcmp(head, s->commit) != 0) {
    replace_commit(s, answer);
  } else if (*error) {
    AUTO_FREE char *why = xasprintf(PUSH_HEAD_UNKNOWN ": %s; run `orcactl git deploy` to retry", error);
    end_deploy(s, "failed", NULL, why);
  } else {
    infra_advance_deploy(s);
  }
}

/* Asks the Git host, because a webhook may be missing or may have reached another master. */
static void check_head(struct infra_sync *s) {
  struct err err;
  json_t *request = infra_fetch_request(s, git_repo(s->ctx->cache), &err);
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
    infra_abandon(s);
    return;
  }
  if (error) {
    s->stays = false;
    end_deploy(s, "failed", NULL, error);
    return;
  }

  api_text_copy(s->rehearsed, sizeof s->rehearsed, parameter);
  if (push_was_rehearsed(parameter))
    check_head(s);
  else
    infra_advance_deploy(s);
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

/* Returns the name of a part whose rollback takes precedence over the deploy, or NULL. */
static const char *find_rollback(const struct infra_sync *s) {
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  const char *blocked = s->whole || s->omits_blocked ? NULL : push_find_blocked(state);
  return blocked ? blocked : push_find_rollback(s->ctx->cache, state, s->rollbacks_since_ms);
}

void infra_advance_deploy(struct infra_sync *s) {
  if (infra_was_taken_over(s)) {
    infra_abandon(s);
    return;
  }

  struct err err;
  const char *rolled_back = find_rollback(s);
  if (rolled_back) {
    push_refuse_for_rollback(rolled_back, &err);
    end_deploy(s, "failed", NULL, err.msg);
    return;
  }

  const char *overwrite = s->whole ? "overwrite" : "overwrite=false";
  int rc;
  if (!*s->rehearsed && push_may_need_rehearsal(s->ctx->cache, s->body, NULL)) {
    rc = rehearse(s, overwrite, &err);
  } else if (!json_object_size(s->encrypted) && !json_object_size(s->repairs)) {
    const char *const query[] = {
        "wait", "prune", "allow_empty", overwrite, s->atomic ? "atomic" : "atomic=false", *s->rehearsed ? s->rehearsed : NULL, NULL};
    rc = infra_post(s, "/api/v1/deploy", *s->rehearsed ? json_incref(s->body) : TAKE(s->body), query, on_deployed, &err);
  } else if (!s->checked) {
    rc = infra_post(s, "/api/v1/deploy", json_incref(s->body), (const char *const[]){"dry_run", "prune", "allow_empty", overwrite, NULL}, on_checked,
                    &err);
  } else if (json_object_size(s->untried)) {
    rc = infra_send_secrets(s, s->untried, "dry_run", on_secrets, &err);
  } else if (json_object_size(s->encrypted)) {
    rc = infra_send_secrets(s, s->encrypted, NULL, on_secrets_set, &err);
  } else {
    rc = infra_send_secrets(s, s->repairs, "repair", on_repaired, &err);
  }
  if (rc < 0)
    end_deploy(s, "failed", NULL, err.msg);
}
