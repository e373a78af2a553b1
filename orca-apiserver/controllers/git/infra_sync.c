#include "orca-apiserver/controllers/git/infra_sync.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/records.h"

#define SOON (50 * NS_PER_MS)
#define STORE_AGAIN NS_PER_SEC
#define LOOK_AGAIN (30 * NS_PER_SEC)
#define DEFAULT_INTERVAL_MS 300000
#define DEPLOY_MAX_MS 1800000 /* then its master is taken for gone */

void infra_finish(struct infra_sync *s) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  json_decref(s->body);
  json_decref(s->names);
  s->body = s->names = NULL;
  s->started_ms = s->rollbacks_since_ms = 0;
  s->busy = s->may_have_changed = false;
  if (s->again)
    controller_run_in(&s->controller, SOON);
  else if (repo)
    controller_run_in(&s->controller, (int64_t)PB_GET(repo, interval_ms, DEFAULT_INTERVAL_MS) * NS_PER_MS);
}

bool infra_was_taken_over(const struct infra_sync *s) {
  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  return state && state->ms != s->previous_ms && strcmp(PB_STR(state->node), s->ctx->config->name) != 0;
}

int64_t infra_waiting_since_ms(const struct infra_sync *s) {
  return s->queued_ms ? s->queued_ms : s->asked_ms;
}

static void queue_push(struct infra_sync *s, int64_t pushed_ms) {
  if (pushed_ms && (!s->queued_ms || pushed_ms < s->queued_ms))
    s->queued_ms = pushed_ms;
}

void infra_requeue(struct infra_sync *s, int64_t asked_ms) {
  /* The master that takes over a started deploy guards that commit through the record. */
  if (!s->started_ms || !infra_was_taken_over(s))
    queue_push(s, asked_ms);

  if (!s->asked_ms)
    s->asked_ms = asked_ms;
  s->asked |= asked_ms != 0;
}

void infra_abandon(struct infra_sync *s) {
  if (s->started_ms)
    json_object_update(s->requested, s->consumed);

  /* Repeating an old `git deploy` request would overwrite later manual changes. */
  bool is_recent = controller_now_ms(s->ctx) - s->whole_asked_ms < DEPLOY_MAX_MS;
  s->whole_asked |= s->whole && is_recent && git_repo(s->ctx->cache);
  s->full |= s->whole_asked || json_object_size(s->requested) || json_object_size(s->included);
  infra_requeue(s, s->rollbacks_since_ms);
  s->again = true;
  s->stays = false;
  infra_finish(s);
}

/* The rollback guard reads the record that this deploy has just stored. */
static void deploy_when_cached(struct infra_sync *s) {
  s->awaits_cache = s->ctx->cache->revision < s->controller.revision;
  if (s->awaits_cache)
    controller_run_in(&s->controller, SOON);
  else
    infra_advance_deploy(s);
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct infra_sync *s = arg;
  if (!succeeded && !err) { /* another master has changed the record */
    s->controller.revision = 0;
    infra_abandon(s);
    return;
  }

  if (err) {
    s->again = true;
    infra_requeue(s, s->rollbacks_since_ms);
  }

  if (!err && s->body)
    deploy_when_cached(s);
  else
    infra_finish(s);
}

static bool needs_takeover(const struct api_cache *cache, int64_t now_ms) {
  const Model__GitState *state = git_state(cache, NULL);
  const char *owner = git_deploying_master(state);
  return owner && (now_ms - state->ms >= DEPLOY_MAX_MS || !node_links_has_master(cache, owner));
}

/* Returns whether another master has to fetch. */
static bool is_of_another(const struct infra_sync *s) {
  /* Only the leader takes over, or two masters could displace each other forever. */
  if (needs_takeover(s->ctx->cache, controller_now_ms(s->ctx)))
    return !controller_leads(s->ctx);

  /* A restarted master repeats its own deploy even if it does not lead, since the others wait for it. */
  const char *owner = git_deploying_master(git_state(s->ctx->cache, NULL));
  if (owner)
    return strcmp(owner, s->ctx->config->name) != 0;

  return !s->asked && !controller_leads(s->ctx);
}

/* A user's explicit deploy does not wait, since the recovery may need it. */
static bool awaits_recovery(const struct infra_sync *s) {
  bool is_explicit = s->whole_asked || (s->full && *s->confirmed);
  return !is_explicit && recovery_delays_deploys(s->ctx->cache);
}

static void on_timer(void *arg) {
  struct infra_sync *s = arg;
  if (!s->ctx->store->is_connected(s->ctx->host) || (!s->busy && awaits_recovery(s))) {
    controller_run_in(&s->controller, STORE_AGAIN);
  } else if (s->awaits_cache) {
    deploy_when_cached(s);
  } else if (!s->busy && is_of_another(s)) {
    controller_run_in(&s->controller, s->asked ? STORE_AGAIN : LOOK_AGAIN);
  } else if (!s->busy) {
    infra_start_fetch(s);
  }
}

/* ---- from outside ---- */

static void check_branch(struct infra_sync *s) {
  s->again = s->busy;
  if (!s->busy)
    controller_run_in(&s->controller, 0);
}

void infra_sync_commit(const struct controller_set *set, const char *commit) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;

  const Model__GitState *state = git_state(s->ctx->cache, NULL);
  bool is_known = strcmp(commit, s->announced) == 0 || (state && strcmp(commit, PB_STR(state->commit)) == 0);
  if (!*commit || !is_known) {
    api_text_copy(s->announced, sizeof s->announced, commit);
    s->asked_ms = controller_now_ms(s->ctx);
    queue_push(s, s->asked_ms);
  }

  s->asked = true;
  check_branch(s);
}

void infra_sync_now(const struct controller_set *set) {
  infra_sync_commit(set, "");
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
  s->full = s->asked = true;
  s->announced[0] = 0;
  s->asked_ms = controller_now_ms(s->ctx);
  if (!confirm)
    s->whole_asked_ms = s->asked_ms;
  check_branch(s);
}

void infra_sync_forget_host(const struct controller_set *set) {
  struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return;
  s->forget_host = s->asked = true;
  check_branch(s);
}

bool infra_sync_is_busy(const struct controller_set *set) {
  const struct infra_sync *s = controllers_find(set, &git_controller);
  if (!s)
    return false;

  bool is_due = s->again || (s->full && loop_timer_is_set(&s->controller.timer));
  return s->busy || (is_due && !awaits_recovery(s));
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
  struct infra_sync *s = arg;
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_CLUSTER && s->ctx->store->is_connected(s->ctx->host)) /* otherwise they are followed at the connection */
    follow_settings(arg);

  if (kind == API_NODE_LINKS && !s->busy && needs_takeover(s->ctx->cache, controller_now_ms(s->ctx)))
    controller_run_within(&s->controller, LOOK_AGAIN);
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
  infra_start_fetch(s);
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
