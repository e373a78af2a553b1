#include "orca-apiserver/controllers/history/recorder.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/history/history_files.h"
#include "orca-apiserver/controllers/history/history_sync.h"
#include "orca-apiserver/controllers/history/otlp_sender.h"
#include "orca-apiserver/controllers/history/sampler.h"
#include "orca-apiserver/controllers/table.h"

#define OBSERVE_MS INT64_C(5000) /* shorter than the 10 s between a proxy's reports, so that each of them counts for the peak */
#define MARGIN_MS 20             /* a timer that is slightly early must not fire in the previous interval */
#define SAMPLES_PER_FULL_SAVE 20u

struct recorder {
  struct controller controller;
  const struct controller_context *ctx;
  struct history history;
  struct traffic_meter meter;
  struct history_files *files; /* NULL without a state directory */
  struct history_sync *sync;
  struct otlp_sender *otlp;
  bool cache_loaded;
  int64_t sampled_interval;
  unsigned samples;
};

/* All masters observe at the same wall clock times, so that they see the same reports. */
static void schedule(struct recorder *r) {
  controller_run_in(&r->controller, (OBSERVE_MS - controller_now_ms(r->ctx) % OBSERVE_MS + MARGIN_MS) * NS_PER_MS);
}

static void on_timer(void *arg) {
  struct recorder *r = arg;
  const struct controller_context *ctx = r->ctx;

  schedule(r);
  history_set_time(&r->history, controller_now_ms(ctx));
  if (!r->cache_loaded)
    return;

  sampler_observe(&r->history, &r->meter, ctx->cache, ctx->stats, ctx->started_ms);
  if (ctx->store->is_connected(ctx->host))
    history_prune(&r->history, sampler_keeps_subject, ctx->cache);

  const int64_t interval = r->history.now_ms / HISTORY_SAMPLE_MS;
  if (interval == r->sampled_interval)
    return;
  r->sampled_interval = interval;

  otlp_sender_metrics(r->otlp, &r->history);
  if (r->files)
    history_files_save(r->files, r->samples % SAMPLES_PER_FULL_SAVE ? HISTORY_SAVE_NOW : HISTORY_SAVE_LATER);
  r->samples++;
}

static void on_synced(void *arg) {
  struct recorder *r = arg;
  r->cache_loaded = true;
  history_sync_start(r->sync);
}

static void on_spans(void *arg, const char *node, const Node__Spans *spans) {
  otlp_sender_spans(((struct recorder *)arg)->otlp, node, spans);
}

static bool on_master_call(void *arg, const Node__Call *request, struct bus_call *call) {
  return history_sync_respond(((struct recorder *)arg)->sync, request, call);
}

const struct history *recorder_history(const struct controller_set *set) {
  static const struct history none;
  const struct recorder *r = controllers_find(set, &history_controller);
  return r ? &r->history : &none;
}

const struct err *recorder_save_error(const struct controller_set *set) {
  const struct recorder *r = controllers_find(set, &history_controller);
  return r ? history_files_error(r->files) : NULL;
}

static void stop(void *arg) {
  struct recorder *r = arg;
  otlp_sender_free(r->otlp);
  history_sync_free(r->sync);
  history_files_close(r->files);
  traffic_meter_fini(&r->meter);
  history_fini(&r->history);
}

static void start(void *arg) {
  struct recorder *r = arg;
  const struct controller_context *ctx = r->ctx = r->controller.ctx;

  history_set_time(&r->history, controller_now_ms(ctx));
  if (ctx->config->state_dir) {
    AUTO_FREE char *directory = xasprintf("%s/apiserver/metrics", ctx->config->state_dir);
    r->files = history_files_open(ctx->loop, directory, ctx->config->cluster_id, &r->history);
  }

  r->sync = history_sync_new(ctx, &r->history);
  r->otlp = otlp_sender_new(ctx);
  schedule(r);
}

const struct controller_ops history_controller = {
    .size = sizeof(struct recorder),
    .start = start,
    .run = on_timer,
    .stop = stop,
    .synced = on_synced,
    .spans = on_spans,
    .master_call = on_master_call,
};
