/* Deploys application repositories. The leading master runs at most one sync (sync.h) for each link, follows the resulting deploys, and sets commit
 * statuses. Another master resumes from the links' records. Threads: the loop's. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/repositories/link_status.h"
#include "orca-apiserver/controllers/repositories/sync.h"
#include "orca-apiserver/controllers/repositories/sync_due.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/git/status_report.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/repository_view.h"

#define EVERY NS_PER_SEC
#define SOON (5 * NS_PER_MS)
#define READING_MAX 3u /* leaves helpers free for builds and commit statuses */

struct tracked {
  struct sync *sync;    /* NULL: none is running */
  int64_t ended_at;     /* of the last one, by the loop's clock; 0: never */
  int64_t requested_ms; /* when the link's last request arrived, or a sync found a newer commit; 0: unknown */
};

struct repositories {
  struct controller controller;
  const struct controller_context *ctx;
  struct api_smap tracked; /* project → struct tracked */
  struct sync *storing;    /* whose transaction is in flight; NULL: none, or the controller's own */
  struct status_reports statuses;
  json_t *reports; /* commit statuses to be sent: [{"project", "repo", "commit", "state", "message"}], or with the "deploy" that decides */
};

static void tracked_free(void *value) {
  struct tracked *tracked = value;
  sync_free(tracked->sync);
  free(tracked);
}

/* ---- commit statuses ---- */

static const char *commit_state(Model__RepositoryState state) {
  switch (state) {
  case MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED:
    return "success";
  case MODEL__REPOSITORY_STATE__REPOSITORY_FAILED:
    return "failure";
  case MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING:
  case MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING:
    return "running";
  default:
    return "pending";
  }
}

static void queue_report(struct repositories *r, const Model__RepositoryLink *link, const char *deploy) {
  const Model__RepositoryStatus *status = repository_status(link);
  json_array_append_new(r->reports,
                        json_pack("{s:s, s:s, s:s, s:i, s:s, s:s*}", "project", link->project, "repo", link->repo, "commit", PB_STR(status->commit),
                                  "state", (int)status->state, "message", PB_STR(status->message), "deploy", deploy));
}

static void queue_superseded(struct repositories *r, const Model__RepositoryLink *old) {
  AUTO_PB Model__RepositoryLink *link = link_edit(old);
  PB_SET(link->status, state, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED);
  api_set_text(&link->status->message, PUSH_SUPERSEDED);
  queue_report(r, link, NULL);
}

/* The previews' controller reports for previews. */
static void queue_reports(struct repositories *r, const Model__RepositoryLink *old, const Model__RepositoryLink *now) {
  const Model__RepositoryStatus *before = repository_status(old), *after = repository_status(now);
  bool same_commit = strcmp(PB_STR(before->commit), PB_STR(after->commit)) == 0;
  if (now->preview_of || (same_commit && before->state == after->state))
    return;

  bool was_rehearsing = before->state == MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING && !before->build_service;
  if (!same_commit && was_rehearsing)
    queue_superseded(r, old);
  if (!same_commit && before->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING && before->deploy)
    queue_report(r, old, before->deploy);
  queue_report(r, now, NULL);
}

/* Returns false if the report waits for the end of its deploy. */
static bool send_report(struct repositories *r, const json_t *report) {
  Model__RepositoryState state = (Model__RepositoryState)json_int(report, "state");
  char message[REPOSITORY_MESSAGE_MAX];
  api_text_copy(message, sizeof message, json_text(report, "message"));

  const Model__Deploy *deploy = api_record(r->ctx->cache, API_DEPLOYS, json_text(report, "deploy"), NULL);
  if (deploy && deploy_is_open(deploy))
    return false;
  if (deploy)
    state = repository_deploy_result(deploy, message);

  AUTO_FREE char *context = xasprintf("orca/%s", json_text(report, "project"));
  status_report_send(&r->statuses, &(struct status_report){.project = json_text(report, "project"),
                                                           .repo = json_text(report, "repo"),
                                                           .commit = json_text(report, "commit"),
                                                           .context = context,
                                                           .state = commit_state(state),
                                                           .text = *message ? message : "deployed"});
  return true;
}

static void send_reports(struct repositories *r) {
  for (size_t i = 0; i < json_array_size(r->reports);) {
    if (send_report(r, json_array_get(r->reports, i)))
      json_array_remove(r->reports, i);
    else
      i++;
  }
}

/* ---- one round. A function that returns true has started a transaction. ---- */

static void end_syncs(struct repositories *r) {
  for (size_t i = r->tracked.count; i-- > 0;) {
    AUTO_FREE char *project = xstrdup(r->tracked.list[i].key);
    struct tracked *tracked = r->tracked.list[i].value;
    const Model__RepositoryLink *link = repository_link_get(r->ctx->cache, project, NULL);

    if (!link) {
      tracked_free(api_smap_take(&r->tracked, project));
    } else if (tracked->sync && (sync_is_done(tracked->sync) || !sync_is_for(tracked->sync, link))) {
      if (sync_found_unannounced_commit(tracked->sync, link))
        tracked->requested_ms = controller_now_ms(r->ctx);
      sync_free(TAKE(tracked->sync));
      tracked->ended_at = loop_now(r->ctx->loop);
    }
  }
}

/* The request times stay, because this master may become the leader. */
static void abandon_syncs(struct repositories *r) {
  end_syncs(r);

  for (size_t i = 0; i < r->tracked.count; i++) {
    struct tracked *tracked = r->tracked.list[i].value;
    sync_free(TAKE(tracked->sync));
    tracked->ended_at = 0;
  }
}

static bool advance_syncs(struct repositories *r) {
  for (size_t i = 0; i < r->tracked.count; i++) {
    struct sync *sync = ((struct tracked *)r->tracked.list[i].value)->sync;
    uint64_t mod;
    const Model__RepositoryLink *link = repository_link_get(r->ctx->cache, r->tracked.list[i].key, &mod);
    struct storec_txn *txn = sync ? sync_step(sync, link, mod) : NULL;
    if (!txn)
      continue;

    r->storing = sync;
    if (sync_stores_secrets(sync))
      controller_commit_secrets(&r->controller, txn);
    else
      controller_commit(&r->controller, txn);
    return true;
  }
  return false;
}

static size_t count_reading(const struct repositories *r) {
  size_t count = 0;
  for (size_t i = 0; i < r->tracked.count; i++) {
    const struct tracked *tracked = r->tracked.list[i].value;
    count += tracked->sync && sync_is_reading(tracked->sync);
  }
  return count;
}

/* requested: the links with a push or a user waiting, or else the others. */
static void start_syncs(struct repositories *r, bool requested) {
  struct api_records links = api_records(r->ctx->cache, API_REPOSITORIES);
  size_t reading = count_reading(r);
  size_t limit = requested ? READING_MAX : READING_MAX - 1; /* polls of unreachable hosts must not delay a push */

  for (const Model__RepositoryLink *link; reading < limit && (link = api_next(&links));) {
    struct tracked *tracked = api_smap_record(&r->tracked, link->project, sizeof *tracked);
    if (tracked->sync || repository_is_requested(link) != requested)
      continue;

    int64_t idle_ms = tracked->ended_at ? (loop_now(r->ctx->loop) - tracked->ended_at) / NS_PER_MS : INT64_MAX;
    enum sync_due due = sync_due(r->ctx->cache, link, idle_ms);
    if (due == SYNC_NOT_DUE)
      continue;

    tracked->sync = sync_start(&r->controller, link, due == SYNC_FORCED, sync_request_time(link, tracked->requested_ms, controller_now_ms(r->ctx)));
    reading++;
  }
}

static bool finish_deploys(struct repositories *r) {
  struct api_records links = api_records(r->ctx->cache, API_REPOSITORIES);
  for (const Model__RepositoryLink *stored; (stored = api_next(&links));) {
    const Model__RepositoryStatus *status = repository_status(stored);
    if (status->state != MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING || !status->applied)
      continue;

    char message[REPOSITORY_MESSAGE_MAX];
    Model__RepositoryState state = repository_result(r->ctx->cache, r->ctx->stats, stored, controller_now_ms(r->ctx), message);
    if (state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING)
      continue;

    AUTO_PB Model__RepositoryLink *link = link_edit(stored);
    struct storec_txn *txn = storec_txn_new();
    link_finish(r->ctx->writer, link, state, message, txn);
    api_put_at(txn, links.key, links.mod, &link->base);
    controller_commit(&r->controller, txn);
    return true;
  }
  return false;
}

static bool forget_removed_services(struct repositories *r) {
  struct api_records links = api_records(r->ctx->cache, API_REPOSITORIES);
  for (const Model__RepositoryLink *stored; (stored = api_next(&links));) {
    if (!link_has_removed_services(r->ctx->cache, stored))
      continue;

    AUTO_PB Model__RepositoryLink *link = link_edit(stored);
    struct storec_txn *txn = storec_txn_new();
    link_forget_removed_services(r->ctx->cache, link);
    api_put_at(txn, links.key, links.mod, &link->base);
    controller_commit(&r->controller, txn);
    return true;
  }
  return false;
}

/* After a disconnect, a change of the settings or a failover, nothing would deploy their images. */
static bool cancel_abandoned_builds(struct repositories *r) {
  struct api_records builds = api_records(r->ctx->cache, API_BUILDS);
  for (const Model__Build *build; (build = api_next(&builds));) {
    if (api_build_is_over(build) || !build->sources || !build->commit || strcmp(PB_STR(build->by), REPOSITORY_ACTOR) != 0)
      continue;

    const struct tracked *tracked = api_smap_get(&r->tracked, PB_STR(build->project));
    if (tracked && tracked->sync && sync_awaits(tracked->sync, build))
      continue;

    Model__Build cancelled = *build; /* shares its parts */
    cancelled.spec = NULL;
    cancelled.error = PB_BORROW("cancelled: the repository was disconnected, or its deploy was restarted");
    PB_SET(&cancelled, state, MODEL__BUILD_STATE__BUILD_FAILED);
    PB_SET(&cancelled, ended_ms, controller_now_ms(r->ctx));

    struct storec_txn *txn = storec_txn_new();
    api_put_at(txn, builds.key, builds.mod, &cancelled.base);
    controller_commit(&r->controller, txn);
    return true;
  }
  return false;
}

static void on_timer(void *arg) {
  struct repositories *r = arg;
  const struct controller_context *ctx = r->ctx;
  if (api_records(ctx->cache, API_REPOSITORIES).count || json_array_size(r->reports))
    controller_run_within(&r->controller, EVERY);
  if (r->controller.storing || !ctx->store->is_connected(ctx->host))
    return;
  if (ctx->cache->revision < r->controller.revision) {
    controller_run_within(&r->controller, SOON);
    return;
  }

  send_reports(r);
  if (!controller_leads(ctx)) {
    if (api_record_at(ctx->cache, API_LEADER, KEY_SCHEDULER_LEADER, NULL)) /* a restart of the scheduler cancels no build */
      abandon_syncs(r);
    return;
  }
  if (cluster_is_held(ctx->cache))
    return;

  end_syncs(r);
  if (advance_syncs(r) || finish_deploys(r) || forget_removed_services(r) || cancel_abandoned_builds(r))
    return;
  start_syncs(r, true);
  start_syncs(r, false);
}

/* ---- life ---- */

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct repositories *r = arg;
  struct sync *sync = TAKE(r->storing);
  if (sync && succeeded && !err)
    sync_stored(sync);
}

static void track_request(struct repositories *r, const Model__RepositoryLink *old, const Model__RepositoryLink *now) {
  if (now->requested == old->requested)
    return;

  struct tracked *tracked = api_smap_record(&r->tracked, now->project, sizeof *tracked);
  tracked->requested_ms = r->ctx->store->is_connected(r->ctx->host) ? controller_now_ms(r->ctx) : 0;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct repositories *r = arg;
  (void)key;
  if (kind == API_REPOSITORIES && old && now) {
    if (controller_leads(r->ctx))
      queue_reports(r, (const void *)old, (const void *)now);
    track_request(r, (const void *)old, (const void *)now);
  }

  bool concerns_syncs = kind == API_BUILDS || kind == API_DEPLOYS || kind == API_SECRETS || kind == API_LEADER;
  concerns_syncs |= (kind == API_SERVICES || kind == API_JOBS) && !now;
  if (kind == API_REPOSITORIES || (concerns_syncs && api_records(r->ctx->cache, API_REPOSITORIES).count))
    controller_run_within(&r->controller, 0);
}

static void start(void *arg) {
  struct repositories *r = arg;
  r->ctx = r->statuses.ctx = r->controller.ctx;
  r->reports = allocated(json_array());
  controller_run_within(&r->controller, EVERY);
}

static void stop(void *arg) {
  struct repositories *r = arg;
  api_smap_clear(&r->tracked, tracked_free);
  status_reports_close(&r->statuses);
  json_decref(r->reports);
}

const struct controller_ops repositories_controller = {
    .size = sizeof(struct repositories),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store the state of an application repository",
    .after_commit = SOON,
    .after_error = EVERY,
};
