#include "orca-apiserver/controllers/builds/builds.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/builds/build_choice.h"
#include "orca-apiserver/controllers/builds/build_run.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/build_records.h"

#define SOON (20 * NS_PER_MS)
#define EVERY (5 * NS_PER_SEC)              /* looks at records of masters that have gone, and at repositories that are due */
#define LOOK_EVERY_S 300                    /* at a branch whose pushes no webhook announces */
#define RUNS_MAX 8u                         /* their files are on disk until a node has them */
#define LOST_MS (INT64_C(24) * 3600 * 1000) /* the longest timeout */
#define UNLINKED_MAX (60 * NS_PER_SEC)      /* then a master without node links counts as lost */
#define RESTARTED "the master coordinating the build was restarted"

struct builds {
  struct controller controller;
  const struct controller_context *ctx;
  struct build_runs runs;
  struct api_smap looked;   /* PROJECT/NAME → when its branch was looked at, in seconds of the loop's clock */
  struct api_smap unlinked; /* master of an open build → int64_t: when it counts as lost, by the loop's clock */
};

/* ---- one round ---- */

static bool may_use(void *arg, const char *node) {
  const struct builds *b = arg;
  return b->ctx->nodes->agent(b->ctx->host, node) && !build_runs_use_node(&b->runs, node);
}

static void use_free_nodes(struct builds *b) {
  const Model__ServiceSpec *spec;
  struct build_run *run;
  while ((run = build_run_waiting(&b->runs, &spec))) {
    bool any;
    const char *node = spec ? build_choose_node(b->ctx->cache, spec, may_use, b, &any) : NULL;
    if (!spec)
      build_run_fail(run, "the service was removed");
    else if (node)
      build_run_begin(run, node);
    else if (!any)
      build_run_fail(run, "no build node is available: no ready node matches both the labels in [service.build] node and the service's architecture");
    else
      return;
  }
}

static void track_unlinked_masters(struct builds *b) {
  const struct api_cache *cache = b->ctx->cache;
  struct api_records all = api_records(cache, API_BUILDS);
  struct api_smap unlinked = {0};

  for (const Model__Build *build; (build = api_next(&all));) {
    const char *master = PB_STR(build->master);
    if (!*master || api_build_is_over(build) || node_links_has_master(cache, master))
      continue;

    const int64_t *known = api_smap_get(&b->unlinked, master);
    int64_t *deadline = api_smap_record(&unlinked, master, sizeof *deadline);
    *deadline = known ? *known : loop_now(b->ctx->loop) + UNLINKED_MAX;
  }

  api_smap_clear(&b->unlinked, free);
  b->unlinked = unlinked;
}

/* Returns the error for an open build whose files were lost with its master, or NULL. */
static const char *why_lost(const struct builds *b, const Model__Build *build) {
  const char *master = PB_STR(build->master);
  if (!*master || api_build_is_over(build) || build_runs_has(&b->runs, build->project, build->service, build->number))
    return NULL;
  if (strcmp(master, b->ctx->config->name) == 0 && build->created_ms < b->ctx->started_ms)
    return RESTARTED;

  const int64_t *deadline = api_smap_get(&b->unlinked, master);
  bool is_overdue = (deadline && loop_now(b->ctx->loop) >= *deadline) || controller_now_ms(b->ctx) - build->created_ms > LOST_MS;
  return is_overdue && controller_leads(b->ctx) ? BUILD_MASTER_LOST : NULL;
}

/* Stores the record with this master's name in it, and as failed unless `why` is NULL. */
static bool put_record(struct builds *b, const struct api_smap_entry *entry, const char *why) {
  Model__Build record = *API_MSG(entry, Model__Build); /* shares its texts */
  struct storec_txn *txn = storec_txn_new();
  record.master = b->ctx->config->name;
  if (why) {
    PB_SET(&record, state, MODEL__BUILD_STATE__BUILD_FAILED);
    PB_SET(&record, ended_ms, controller_now_ms(b->ctx));
    record.error = PB_BORROW(why);
    writer_service_event(b->ctx->writer, txn, NULL, "build.failed", record.project, record.service, "build %" PRIu64 ": %s", record.number, why);
  }
  api_put_at(txn, entry->key, ((const struct api_object *)entry->value)->mod, &record.base);
  controller_commit(&b->controller, txn);
  return true;
}

/* A waiting build first gets the name of the master that leads it, then that master starts it. */
static bool take_record(struct builds *b, const struct api_smap_entry *entry) {
  const Model__Build *build = API_MSG(entry, Model__Build);
  const Model__ServiceSpec *spec = build->spec ? build->spec : build_spec(b->ctx->cache, build->project, build->service);
  struct err err;
  if (build->state != MODEL__BUILD_STATE__BUILD_QUEUED || *PB_STR(build->master) || !controller_leads(b->ctx))
    return false;

  /* The run starts before the record is stored. That write may have failed, or may not be in the cache yet. */
  if (build_runs_has(&b->runs, build->project, build->service, build->number))
    return put_record(b, entry, NULL);
  if (build_runs_count(&b->runs, spec) >= RUNS_MAX || build_awaits_recovery(b->ctx->cache, build, spec))
    return false;

  Model__Build record = *build;
  record.master = b->ctx->config->name;
  if (!spec || build_run_fetch(&b->runs, spec, &record, &err) < 0) {
    if (spec && err.code == ERR_BUSY)
      return false; /* it stays queued */

    const char *why = spec ? err.msg : "the service was removed";
    log_warn("failed to start a build", "project", build->project, "service", build->service, "error", why);
    return put_record(b, entry, why);
  }
  return put_record(b, entry, NULL);
}

static bool look_due(struct builds *b, const Model__ServiceSpec *s) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", s->project, s->name);
  void **at = api_smap_slot(&b->looked, id);
  uintptr_t now = (uintptr_t)(loop_now(b->ctx->loop) / NS_PER_SEC);
  bool first = !*at;
  if (!first && now - (uintptr_t)*at < LOOK_EVERY_S)
    return false;
  *at = (void *)now;
  return !first;
}

/* true: a transaction is in flight, and its end continues. */
static bool look_at(struct builds *b, const char *project, const char *name) {
  const Model__ServiceSpec *spec = build_spec(b->ctx->cache, project, name);
  struct err err;
  if (!spec || !*PB_STR(spec->build->repo) || build_runs_has(&b->runs, project, name, 0))
    return false;
  bool lost = build_must_replace_image(b->ctx->cache, spec, controller_now_ms(b->ctx));
  struct storec_txn *txn = lost || build_is_due(b->ctx->cache, spec) ? storec_txn_new() : NULL;
  if (txn && build_request(b->ctx->writer, project, name, lost ? BUILD_BY_RECOVERY : "deploy", txn, &err)) {
    controller_commit(&b->controller, txn);
    return true;
  }
  storec_txn_free(txn);

  if (txn || !look_due(b, spec) || recovery_delays_deploys(b->ctx->cache))
    return false;
  if (build_runs_count(&b->runs, spec) < RUNS_MAX && build_run_fetch(&b->runs, spec, NULL, &err) < 0)
    log_warn("failed to poll a repository", "project", project, "service", name, "error", err.msg);
  return false;
}

static bool look_at_all(struct builds *b) {
  struct api_records jobs = api_records(b->ctx->cache, API_JOBS), services = api_records(b->ctx->cache, API_SERVICES);
  for (const Model__Job *job; controller_leads(b->ctx) && (job = api_next(&jobs));)
    if (look_at(b, job->project, job->name))
      return true;
  for (const Model__Service *s; controller_leads(b->ctx) && (s = api_next(&services));)
    if (look_at(b, s->project, s->name))
      return true;
  return false;
}

static void on_timer(void *arg) {
  struct builds *b = arg;
  size_t count;
  const struct api_smap_entry *all = api_cache_all(b->ctx->cache, API_BUILDS, &count);
  if (!b->ctx->store->is_connected(b->ctx->host) || b->controller.storing) {
    controller_run_within(&b->controller, EVERY);
    return;
  }

  track_unlinked_masters(b);
  for (size_t i = 0; i < count; i++) {
    const char *why = why_lost(b, API_MSG(&all[i], Model__Build));
    if (why ? put_record(b, &all[i], why) : take_record(b, &all[i]))
      return; /* the end of the transaction sets the timer */
  }

  build_runs_follow_prerequisites(&b->runs);
  use_free_nodes(b);
  if (!look_at_all(b))
    controller_run_within(&b->controller, EVERY);
}

/* ---- life ---- */

static void run_soon(void *arg) {
  controller_run_within(arg, SOON);
}

int builds_take(const struct controller_set *set, const Model__ServiceSpec *spec, uint64_t number, json_t *secrets, int archive, uint64_t offset,
                struct err *err) {
  struct builds *b = controllers_find(set, &builds_controller);
  if (!b) {
    close(archive);
    return err_set(err, ERR_UNAVAILABLE, "the API server is shutting down");
  }
  const Model__Build *record = spec ? api_build_get(b->ctx->cache, spec->project, spec->name, number, NULL) : NULL;
  off_t size = lseek(archive, 0, SEEK_END);
  if (record && size > 0) {
    build_run_take(&b->runs, spec, record, secrets, archive, offset, (uint64_t)size);
    return 0;
  }
  close(archive);
  return size > 0 ? err_set(err, ERR_NOT_FOUND, "the service was removed") : err_set(err, ERR_IO, "failed to read the build context");
}

void builds_offer_pack(const struct controller_set *set, const char *project, int pack) {
  struct builds *b = controllers_find(set, &builds_controller);
  if (b)
    build_runs_offer_pack(&b->runs, project, pack);
  else if (pack >= 0)
    close(pack);
}

const char *builds_find_image(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *sources, int64_t now_ms) {
  const Model__Build *build = build_of_sources(cache, spec, sources, now_ms);
  return build && build_fits(cache, spec, build) ? PB_STR(build->image) : "";
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct builds *b = arg;
  const Model__Build *build = kind == API_BUILDS ? (const void *)now : NULL;
  (void)key;
  (void)old;

  if (build && build->state == MODEL__BUILD_STATE__BUILD_FAILED)
    build_runs_cancel(&b->runs, build);
  if (kind == API_SERVICES || kind == API_JOBS || kind == API_REVISIONS || kind == API_BUILDS)
    run_soon(arg);
}

/* After an outage of the store, the other masters need time to publish their links again. */
static void on_synced(void *arg) {
  struct builds *b = arg;
  api_smap_clear(&b->unlinked, free);
}

static void stop(void *arg) {
  struct builds *b = arg;
  build_runs_close(&b->runs);
  api_smap_clear(&b->looked, NULL);
  api_smap_clear(&b->unlinked, free);
}

static void start(void *arg) {
  struct builds *b = arg;
  b->ctx = b->controller.ctx;
  b->runs = (struct build_runs){.ctx = b->ctx, .statuses.ctx = b->ctx, .changed = run_soon, .arg = b};
  controller_run_within(&b->controller, EVERY);
}

const struct controller_ops builds_controller = {
    .size = sizeof(struct builds),
    .start = start,
    .run = on_timer,
    .stop = stop,
    .changed = on_changed,
    .synced = on_synced,
    .after_commit = SOON,
    .after_error = EVERY,
};
