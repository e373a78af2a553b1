#include "orca-apiserver/controllers/builds/builds.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/builds/build_choice.h"
#include "orca-apiserver/controllers/builds/build_run.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/worker.h"
#include "orca-apiserver/state/build_records.h"

#define SOON (20 * NS_PER_MS)
#define EVERY (5 * NS_PER_SEC)              /* looks at records of masters that have gone, and at repositories that are due */
#define LOOK_EVERY_S 300                    /* at a branch whose pushes no webhook announces */
#define RUNS_MAX 8u                         /* their files are on disk until a node has them */
#define LOST_MS (INT64_C(24) * 3600 * 1000) /* the longest timeout */

struct builds {
  struct worker worker;
  struct api *api;
  struct build_runs runs;
  struct api_smap looked; /* PROJECT/NAME → when its branch was looked at, in seconds of the loop's clock */
};

/* ---- one round ---- */

static bool may_use(void *arg, const char *node) {
  const struct builds *b = arg;
  return b->api->gateway && gateway_agent(b->api->gateway, node) && !build_runs_use_node(&b->runs, node);
}

static void use_free_nodes(struct builds *b) {
  const Model__ServiceSpec *spec;
  struct build_run *run;
  while ((run = build_run_waiting(&b->runs, &spec))) {
    bool any;
    const char *node = spec ? build_choose_node(&b->api->cache, spec, may_use, b, &any) : NULL;
    if (!spec)
      build_run_fail(run, "the service has gone");
    else if (node)
      build_run_begin(run, node);
    else if (!any)
      build_run_fail(run, "no node may build it: [service.build] node names labels that none has, or all are drained");
    else
      return;
  }
}

/* Of a master that was restarted, or has gone: its files went with it. */
static bool is_lost(const struct builds *b, const Model__Build *build) {
  const char *master = PB_STR(build->master);
  bool own = strcmp(master, b->api->config->name) == 0 && build->created_ms < b->api->started_ms;
  return *master && !api_build_is_over(build) && !build_runs_has(&b->runs, build->project, build->service, build->number) &&
         (own || (api_leads(b->api) && api_now_ms(b->api) - build->created_ms > LOST_MS));
}

/* Changes the record with this master's name in it, or as failed. */
static bool put_record(struct builds *b, const struct api_smap_entry *entry, bool lost) {
  Model__Build record = *API_MSG(entry, Model__Build); /* shares its texts */
  char why[] = "the master that led it was restarted";
  struct storec_txn *txn = storec_txn_new();
  record.master = b->api->config->name;
  if (lost) {
    PB_SET(&record, state, MODEL__BUILD_STATE__BUILD_FAILED);
    PB_SET(&record, ended_ms, api_now_ms(b->api));
    record.error = why;
  }
  api_put_at(txn, entry->key, ((const struct api_object *)entry->value)->mod, &record.base);
  worker_commit(&b->worker, txn);
  return true;
}

/* A waiting build first gets the name of the master that leads it, then that master starts it. */
static bool take_record(struct builds *b, const struct api_smap_entry *entry) {
  const Model__Build *build = API_MSG(entry, Model__Build);
  const Model__ServiceSpec *spec = build_spec(&b->api->cache, api_cache_service(&b->api->cache, build->project, build->service, NULL));
  struct err err;
  if (build->state != MODEL__BUILD_STATE__BUILD_QUEUED || *PB_STR(build->master) || !api_leads(b->api) || build_runs_count(&b->runs) >= RUNS_MAX)
    return false;
  Model__Build record = *build;
  record.master = b->api->config->name;
  if (!spec || build_run_fetch(&b->runs, spec, &record, &err) < 0) {
    if (spec && err.code == ERR_BUSY)
      return false; /* it stays queued */
    log_warn("a build can't begin", "project", build->project, "service", build->service, "error", spec ? err.msg : "the service has gone");
    return put_record(b, entry, true);
  }
  return put_record(b, entry, false);
}

static bool look_due(struct builds *b, const Model__Service *s) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", s->project, s->name);
  void **at = api_smap_slot(&b->looked, id);
  uintptr_t now = (uintptr_t)(loop_now(b->api->loop) / NS_PER_SEC);
  bool first = !*at;
  if (!first && now - (uintptr_t)*at < LOOK_EVERY_S)
    return false;
  *at = (void *)now;
  return !first;
}

/* true: a transaction is in flight, and its end continues. */
static bool look_at_services(struct builds *b) {
  struct api_records all = api_records(&b->api->cache, API_SERVICES);
  for (const Model__Service *s; api_leads(b->api) && (s = api_next(&all));) {
    const Model__ServiceSpec *spec = build_spec(&b->api->cache, s);
    struct err err;
    if (!spec || !*PB_STR(spec->build->repo) || build_runs_has(&b->runs, s->project, s->name, 0))
      continue;
    struct storec_txn *txn = build_is_due(&b->api->cache, s, spec) ? storec_txn_new() : NULL;
    if (txn && build_request(&b->api->writer, s, "deploy", txn, &err)) {
      worker_commit(&b->worker, txn);
      return true;
    }
    storec_txn_free(txn);
    if (!txn && look_due(b, s) && build_runs_count(&b->runs) < RUNS_MAX && build_run_fetch(&b->runs, spec, NULL, &err) < 0)
      log_warn("a repository was not looked at", "project", s->project, "service", s->name, "error", err.msg);
  }
  return false;
}

static void on_timer(void *arg) {
  struct builds *b = arg;
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&b->api->cache, API_BUILDS, &count);
  if (!b->api->store_connected || b->worker.storing) {
    worker_run_within(&b->worker, EVERY);
    return;
  }
  for (size_t i = 0; i < count; i++)
    if (is_lost(b, API_MSG(&all[i], Model__Build)) ? put_record(b, &all[i], true) : take_record(b, &all[i]))
      return; /* the end of the transaction sets the timer */
  use_free_nodes(b);
  if (!look_at_services(b))
    worker_run_within(&b->worker, EVERY);
}

/* ---- life ---- */

static void on_runs_changed(void *arg) {
  builds_changed(arg);
}

int builds_take(struct builds *b, const char *project, const char *name, uint64_t number, int archive, struct err *err) {
  const Model__ServiceSpec *spec = build_spec(&b->api->cache, api_cache_service(&b->api->cache, project, name, NULL));
  const Model__Build *record = api_build_get(&b->api->cache, project, name, number, NULL);
  off_t size = lseek(archive, 0, SEEK_END);
  if (spec && record && size > 0) {
    build_run_take(&b->runs, spec, record, archive, (uint64_t)size);
    return 0;
  }
  close(archive);
  return size > 0 ? err_set(err, ERR_NOT_FOUND, "the service has gone") : err_set(err, ERR_IO, "the build's files can't be read");
}

void builds_changed(struct builds *b) {
  if (b)
    worker_run_within(&b->worker, SOON);
}

static void stop(void *arg) {
  struct builds *b = arg;
  build_runs_close(&b->runs);
  api_smap_clear(&b->looked, NULL);
  b->api->builds = NULL;
}

void builds_open(struct api *api) {
  static const struct worker_ops ops = {.run = on_timer, .stop = stop, .after_commit = SOON, .after_error = EVERY};
  struct builds *b = api->builds = worker_new(api, sizeof *b, &ops);
  b->api = api;
  b->runs = (struct build_runs){.api = api, .statuses.api = api, .changed = on_runs_changed, .arg = b};
  worker_run_within(&b->worker, EVERY);
}
