#include "orca-apiserver/git/status_report.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/git_state.h"

#define WAITING_MAX 1000u

static void send_next(struct status_reports *all);

static void on_sent(void *arg, json_t *answer, const struct err *err) {
  struct status_reports *all = arg;
  all->task = NULL;
  const char *why = err ? err->msg : json_text(answer, "error");
  if (*why) {
    struct storec_txn *txn = storec_txn_new();
    log_warn("failed to set a commit status", "error", why);
    writer_service_event(all->ctx->writer, txn, NULL, "git.status_failed", all->project, "", "failed to set the commit status on the git host: %s",
                         why);
    all->ctx->store->commit(all->ctx->host, txn, api_ignore_commit, NULL);
  }
  send_next(all);
}

static void send_next(struct status_reports *all) {
  struct err err;
  while (!all->task && json_array_size(all->waiting)) {
    json_t *next = json_incref(json_array_get(all->waiting, 0));
    json_array_remove(all->waiting, 0);
    api_text_copy(all->project, sizeof all->project, json_text(json_object_get(next, "status"), "project"));
    all->task = git_task_start(all->ctx->loop, next, on_sent, all, &err);
    if (!all->task)
      log_warn("failed to set a commit status", "error", err.msg);
  }
}

static void drop_older(json_t *waiting, const struct status_report *report) {
  for (size_t i = json_array_size(waiting); i-- > 0;) {
    const json_t *one = json_object_get(json_array_get(waiting, i), "status");
    if (strcmp(json_text(one, "context"), report->context) == 0 && strcmp(json_text(one, "commit"), report->commit) == 0)
      json_array_remove(waiting, i);
  }
}

static bool is_at_host(const char *own_repo, const char *repo) {
  char own[GIT_NAME_MAX], other[GIT_NAME_MAX];
  return git_address_web(own_repo, own) && git_address_web(repo, other) && strcasecmp(own, other) == 0;
}

/* A token goes only to the host that it was given for. Returns the kind of host, or NULL if there is no usable token. */
static const char *find_token(const struct controller_context *ctx, const struct status_report *report, struct buf *token) {
  const Model__Project *project = report->project ? project_get(ctx->cache, api_project_origin(ctx->cache, report->project), NULL) : NULL;
  const Model__GitRepo *git = git_repo(ctx->cache);
  struct err err;

  if (project && project->status_host && is_at_host(PB_STR(project->status_url), report->repo)) {
    char name[KEY_MAX];
    status_token_name(project->name, name);
    if (secrets_open_internal(ctx->cache, ctx->keyring, SECRETS_OF_GIT, name, token, &err) == 0)
      return project->status_host;

    log_warn("failed to set a commit status: run `orcactl repo statuses` again", "project", project->name, "error", err.msg);
    return NULL;
  }

  if (!git || !*PB_STR(git->host) || !is_at_host(PB_STR(git->repo), report->repo))
    return NULL;
  if (secrets_resolve(ctx->cache, ctx->keyring, PB_STR(git->status_token), token, &err) == 0)
    return git->host;

  log_warn("failed to set a commit status: check [git] status_token", "error", err.msg);
  return NULL;
}

void status_token_name(const char *project, char name[KEY_MAX]) {
  snprintf(name, KEY_MAX, "status.%.63s", project);
}

void status_report_send(struct status_reports *all, const struct status_report *report) {
  AUTO(buf_wipe) struct buf token = BUF_INIT(SECRETS_VALUE_MAX);
  const char *host = *report->commit ? find_token(all->ctx, report, &token) : NULL;
  if (!host)
    return;

  if (!all->waiting)
    all->waiting = json_array();
  drop_older(all->waiting, report);
  if (json_array_size(all->waiting) >= WAITING_MAX)
    return;

  char description[141];
  api_text_copy(description, sizeof description, report->text);
  json_array_append_new(all->waiting,
                        json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}}", "status", "host", host, "repo", report->repo, "commit",
                                  report->commit, "token", buf_str(&token), "state", report->state, "description", description, "context",
                                  report->context, "url", report->url ? report->url : "", "project", report->project ? report->project : ""));
  send_next(all);
}

void status_reports_close(struct status_reports *all) {
  git_task_cancel(all->task);
  all->task = NULL;
  json_decref(all->waiting);
  all->waiting = NULL;
}
