#include "orca-apiserver/controllers/history/recorder.h"

#include <math.h>
#include <stdio.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/history/otlp_sender.h"
#include "orca-apiserver/rest/worker.h"

#define OLD_MS 60000 /* older figures count as missing */

struct recorder {
  struct worker worker;
  struct api *api;
  struct history history;
};

static void record_node(struct recorder *r, const Model__Node *node) {
  const char *name = PB_STR(node->name);
  const Model__NodeStatus *status = api_cache_node_status(&r->api->cache, name);
  const struct api_node_use *use = api_stats_node(&r->api->stats, name);
  char key[200];
  if (!status || !use || api_now_ms(r->api) - use->at_ms > OLD_MS)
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
  int64_t now = api_now_ms(r->api);
  struct api_rates rates;
  char key[200];
  struct api_records all = api_records_of(&r->api->cache, API_INSTANCES, project, name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const struct api_usage *u = api_stats_instance(&r->api->stats, project, name, instance->number);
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
  api_stats_traffic(&r->api->stats, key, now, &rates);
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
  struct api_records nodes = api_records(&r->api->cache, API_NODES), services = api_records(&r->api->cache, API_SERVICES);
  worker_run_in(&r->worker, HISTORY_FINE_MS * NS_PER_MS);
  history_advance(&r->history, api_now_ms(r->api));
  for (const Model__Node *node; (node = api_next(&nodes));)
    record_node(r, node);
  for (const Model__Service *service; (service = api_next(&services));)
    record_service(r, service);
  otlp_sender_metrics(r->api->otlp, &r->history);
}

static void stop(void *arg) {
  struct recorder *r = arg;
  r->api->history = NULL;
  r->api->take_spans = NULL;
  otlp_sender_free(r->api->otlp);
  r->api->otlp = NULL;
  history_fini(&r->history);
}

void recorder_open(struct api *api) {
  static const struct worker_ops ops = {.run = on_timer, .stop = stop};
  struct recorder *r = worker_new(api, sizeof *r, &ops);
  r->api = api;
  api->otlp = otlp_sender_new(api);
  api->history = &r->history;
  api->take_spans = otlp_sender_spans;
  worker_run_in(&r->worker, 2 * NS_PER_SEC); /* nodes have reported by then */
}
