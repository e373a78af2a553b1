/* The infra repository: GET /git, POST /git/deploy, POST /git/key, GET /drift. */
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_recovery.h"

static void state_json(const struct api *api, struct api_json *json) {
  static const Model__GitState none = MODEL__GIT_STATE__INIT;
  const Model__GitRepo *repo = git_repo(&api->cache);
  const Model__GitState *found = git_state(&api->cache, NULL), *state = found ? found : &none;
  api_json_str(json, "repo", repo ? repo->repo : NULL);
  api_json_str(json, "branch", repo ? (*PB_STR(repo->branch) ? repo->branch : "main") : NULL);
  api_json_str(json, "commit", PB_STR(state->commit));
  api_json_str(json, "subject", PB_STR(state->subject));
  api_json_str(json, "result", PB_STR(state->result));
  api_json_str(json, "message", PB_STR(state->message));
  if (repo && recovery_delays_deploys(&api->cache))
    api_json_str(json, "delay", RECOVERY_DELAY_MESSAGE);
  api_json_time(json, "time", state->ms);
  api_json_str(json, "fetch_error", PB_STR(state->fetch_error));
  api_json_bool(json, "busy", infra_sync_is_busy(&api->controllers));
  api_json_strings(json, "services", state->services, state->n_services);

  AUTO_JSON json_t *rolled_back = push_rolled_back(&api->cache, state);
  AUTO_FREE char *text = allocated(json_dumps(rolled_back, JSON_COMPACT));
  api_json_raw(json, "rolled_back", text);
}

void api_get_git(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  struct api_json json = api_reply_json(r, 200);
  state_json(r->api, &json);
  api_reply_end(r);
}

void api_post_git_deploy(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  if (!git_repo(&r->api->cache)) {
    api_fail_with(r, ERR_UNPROCESSABLE, "no infra repository is configured: set [git] repo in cluster.toml");
    return;
  }
  infra_sync_again(&r->api->controllers, api_request_flag(r, "confirm"));
  api_get_git(r);
}

static void on_drift(void *arg, const struct infra_drift *drift, const struct err *err) {
  struct api_request *r = arg;
  if (drift) {
    struct api_json json = api_reply_json(r, 200);
    api_json_str(&json, "commit", drift->commit);
    api_json_str(&json, "subject", drift->subject);
    api_json_raw(&json, "changes", drift->changes);
    api_json_raw(&json, "secrets", drift->secrets);
    api_json_bool(&json, "cluster_changed", drift->cluster_changed);
    git_changes_by_hand(&r->api->cache, GIT_ACTOR, &json);
    api_reply_end(r);
  } else if (err) {
    api_fail(r, err);
  }
  api_request_unref(r);
}

void api_get_drift(struct api_request *r) {
  if (api_requires_all_projects(r))
    infra_sync_drift(&r->api->controllers, on_drift, api_request_ref(r));
}

/* ---- the key ---- */

struct making {
  struct keyring *ring;
  char project[64]; /* "": the cluster's key */
  struct buf pair;
};

static void making_free(void *ctx) {
  struct making *m = ctx;
  m->ring->sealing--;
  buf_wipe(&m->pair);
  free(m);
}

static int build_key(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct making *m = w->ctx;
  struct buf there = BUF_INIT(DEPLOY_KEY_TEXT_MAX);
  if (deploy_key_public(&w->api->cache, &w->api->keyring, m->project, &there, err) < 0)
    return -1;
  bool is_there = there.len != 0;
  buf_free(&there);
  if (is_there && !api_request_flag(w->request, "new"))
    return 1;
  if (!m->pair.len && deploy_key_make("orca", &m->pair, err) < 0)
    return -1;
  api_service_event(w->api, txn, w->request, "git.key_created", m->project, "", "%s",
                    *m->project ? "the project has a new key for its repositories" : "the master has a new key for the infra repository");
  return deploy_key_put(&w->api->cache, &w->api->keyring, m->project, &m->pair, api_now_ms(w->api), txn, err);
}

static void answer_key(struct api_write *w) {
  struct buf line = BUF_INIT(DEPLOY_KEY_TEXT_MAX);
  struct err err;
  if (deploy_key_public(&w->api->cache, &w->api->keyring, ((const struct making *)w->ctx)->project, &line, &err) < 0) {
    api_fail(w->request, &err);
    return;
  }
  if (api_request_flag(w->request, "forget_host"))
    infra_sync_forget_host(&w->api->controllers);
  api_reply_one(w->request, "public_key", buf_str(&line));
  buf_free(&line);
}

void api_post_git_key(struct api_request *r) {
  char project[64];
  if (((!api_request_query(r, "project") || api_request_flag(r, "forget_host")) && !api_requires_all_projects(r)) || !api_find_scope(r, project))
    return;
  struct making *m = xcalloc(1, sizeof *m);
  *m = (struct making){.ring = &r->api->keyring, .pair = BUF_INIT(DEPLOY_KEY_TEXT_MAX)};
  m->ring->sealing++;
  snprintf(m->project, sizeof m->project, "%s", api_project_origin(&r->api->cache, project));
  api_audit_target(r, m->project, *m->project ? "the git key of %s" : "the infra repository's key%s", m->project);
  api_write_start(r, build_key, answer_key, m, making_free);
}
