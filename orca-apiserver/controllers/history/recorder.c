#include "orca-apiserver/controllers/history/recorder.h"

#include <math.h>
#include <stdio.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/history/otlp_sender.h"
#include "orca-apiserver/controllers/table.h"

#define OLD_MS 60000 /* older figures count as missing */

struct recorder {
  struct controller controller;
  const struct controller_context *ctx;
  struct history history;
  struct otlp_sender *otlp;
};

static void record_node(struct recorder *r, const Model__Node *node) {
  const char *name = PB_STR(node->name);
  const Model__NodeStatus *status = api_cache_node_status(r->ctx->cache, name);
  const struct api_node_use *use = api_stats_node(r->ctx->stats, name);
  char key[200];
  if (!status || !use || controller_now_ms(r->ctx) - use->at_ms > OLD_MS)
    return;
  double cores = status->cpu_milli / 1000.0, memory = (double)status->memory;
  const double values[HISTORY_METRICS] = {use->cpu_milli / 1000.0,
                                          cores > 0 ? use->cpu_milli / 10.0 / cores : NAN,
                                          (double)use->memory,
                                          memory > 0 ? (double)use->memory * 100 / memory : NAN,
                                          status->has_disk_percent ? status->disk_percent : NAN,
                                          use->has_rates ? (double)use->rx_rate : NAN,
                                          use->has_rates ? (double)use->tx_rate : NAN};
  snprintf(key, sizeof key, "node/%.128s", name);
  history_put(&r->history, key, values);
}

static void record_service(struct recorder *r, const Model__Service *s) {
  const char *project = PB_STR(s->project), *name = PB_STR(s->name);
  double cpu = 0, memory = 0, rx = NAN, tx = NAN;
  int64_t now = controller_now_ms(r->ctx);
  struct api_rates rates;
  char key[200];
  struct api_records all = api_records_of(r->ctx->cache, API_INSTANCES, project, name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const struct api_usage *u = api_stats_instance(r->ctx->stats, project, name, instance->number);
    if (!u || now - u->at_ms > OLD_MS)
      continue;
    cpu += u->cpu_milli / 1000.0;
    memory += (double)u->memory;
    if (u->has_rates) {
      rx = (isnan(rx) ? 0 : rx) + (double)u->rx_rate;
      tx = (isnan(tx) ? 0 : tx) + (double)u->tx_rate;
    }
  }
  snprintf(key, sizeof key, "%.64s/%.64s", project, name);
  api_stats_traffic(r->ctx->stats, key, now, &rates);
  const double values[HISTORY_METRICS] = {cpu,
                                          memory,
                                          rx,
                                          tx,
                                          rates.known ? rates.requests : NAN,
                                          rates.known ? rates.errors_5xx : NAN,
                                          rates.p99_us >= 0 ? (double)rates.p99_us / 1000 : NAN};
  snprintf(key, sizeof key, "service/%.64s/%.64s", project, name);
  history_put(&r->history, key, values);
}

static void on_timer(void *arg) {
  struct recorder *r = arg;
  struct api_records nodes = api_records(r->ctx->cache, API_NODES), services = api_records(r->ctx->cache, API_SERVICES);
  controller_run_in(&r->controller, HISTORY_FINE_MS * NS_PER_MS);
  history_advance(&r->history, controller_now_ms(r->ctx));
  for (const Model__Node *node; (node = api_next(&nodes));)
    record_node(r, node);
  for (const Model__Service *service; (service = api_next(&services));)
    record_service(r, service);
  otlp_sender_metrics(r->otlp, &r->history);
}

static void on_spans(void *arg, const char *node, const Node__Spans *spans) {
  otlp_sender_spans(((struct recorder *)arg)->otlp, node, spans);
}

const struct history *recorder_history(const struct controller_set *set) {
  static const struct history none = {.fine = 0};
  const struct recorder *r = controllers_find(set, &history_controller);
  return r ? &r->history : &none;
}

static void stop(void *arg) {
  struct recorder *r = arg;
  otlp_sender_free(r->otlp);
  history_fini(&r->history);
}

static void start(void *arg) {
  struct recorder *r = arg;
  r->ctx = r->controller.ctx;
  r->otlp = otlp_sender_new(r->ctx);
  controller_run_in(&r->controller, 2 * NS_PER_SEC); /* nodes have reported by then */
}

const struct controller_ops history_controller = {
    .size = sizeof(struct recorder),
    .start = start,
    .run = on_timer,
    .stop = stop,
    .spans = on_spans,
};
