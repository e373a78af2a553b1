#include "orca-apiserver/git/status_report.h"

#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/git_address.h"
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
    writer_service_event(all->ctx->writer, txn, NULL, "git.status_failed", "", "", "failed to set the commit status on the git host: %s", why);
    all->ctx->store->commit(all->ctx->host, txn, api_ignore_commit, NULL);
  }
  send_next(all);
}

static void send_next(struct status_reports *all) {
  struct err err;
  while (!all->task && json_array_size(all->waiting)) {
    json_t *next = json_incref(json_array_get(all->waiting, 0));
    json_array_remove(all->waiting, 0);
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

/* The token is for the host of the infra repository, and goes to no other. */
static bool is_at_host(const Model__GitRepo *git, const char *repo) {
  char own[GIT_NAME_MAX], other[GIT_NAME_MAX];
  return git_address_web(PB_STR(git->repo), own) && git_address_web(repo, other) && strcasecmp(own, other) == 0;
}

void status_report_send(struct status_reports *all, const struct status_report *report) {
  const struct api_cache *cache = all->ctx->cache;
  const Model__GitRepo *git = git_repo(cache);
  struct buf token = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;
  char description[141];
  if (!git || !*PB_STR(git->host) || !*report->commit || !is_at_host(git, report->repo))
    return;
  api_text_copy(description, sizeof description, report->text);
  if (!all->waiting)
    all->waiting = json_array();
  drop_older(all->waiting, report);
  if (secrets_resolve(cache, all->ctx->keyring, PB_STR(git->status_token), &token, &err) < 0) {
    log_warn("failed to set a commit status: check [git] status_token", "error", err.msg);
  } else if (json_array_size(all->waiting) < WAITING_MAX) {
    json_array_append_new(all->waiting, json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}}", "status", "host", git->host, "repo", report->repo,
                                                  "commit", report->commit, "token", buf_str(&token), "state", report->state, "description",
                                                  description, "context", report->context, "url", report->url ? report->url : ""));
    send_next(all);
  }
  buf_wipe(&token);
}

void status_reports_close(struct status_reports *all) {
  git_task_cancel(all->task);
  all->task = NULL;
  json_decref(all->waiting);
  all->waiting = NULL;
}
