#include "orca-apiserver/history/recorder.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/history/otlp_sender.h"

#define OLD_MS 60000 /* older figures count as missing */

struct recorder {
  struct api *api;
  struct history history;
  struct loop_timer timer;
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
  size_t count;
  const struct api_smap_entry *all = api_cache_of_service(&r->api->cache, API_INSTANCES, project, name, &count);
  for (size_t i = 0; i < count; i++) {
    const struct api_usage *u = api_stats_instance(&r->api->stats, project, name, API_MSG(&all[i], Model__Instance)->number);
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
  const struct api_cache *cache = &r->api->cache;
  size_t count;
  loop_timer_in(r->api->loop, &r->timer, HISTORY_FINE_MS * NS_PER_MS);
  history_advance(&r->history, api_now_ms(r->api));
  const struct api_smap_entry *all = api_cache_all(cache, API_NODES, &count);
  for (size_t i = 0; i < count; i++)
    record_node(r, API_MSG(&all[i], Model__Node));
  all = api_cache_all(cache, API_SERVICES, &count);
  for (size_t i = 0; i < count; i++)
    record_service(r, API_MSG(&all[i], Model__Service));
  otlp_sender_metrics(r->api->otlp, &r->history);
}

struct recorder *recorder_open(struct api *api, struct err *err) {
  struct recorder *r = calloc(1, sizeof *r);
  if (!r) {
    err_set(err, ERR_MEMORY, "no memory for the history of metrics");
    return NULL;
  }
  *r = (struct recorder){.api = api, .timer = {.cb = on_timer, .arg = r}};
  if (!(api->otlp = otlp_sender_new(api, err))) {
    otlp_sender_free(api->otlp);
    api->otlp = NULL;
    free(r);
    return NULL;
  }
  loop_timer_in(api->loop, &r->timer, 2 * NS_PER_SEC); /* nodes have reported by then */
  api->history = &r->history;
  api->take_spans = otlp_sender_spans;
  return r;
}

void recorder_close(struct recorder *r) {
  if (!r)
    return;
  r->api->history = NULL;
  r->api->take_spans = NULL;
  otlp_sender_free(r->api->otlp);
  r->api->otlp = NULL;
  loop_timer_cancel(r->api->loop, &r->timer);
  history_fini(&r->history);
  free(r);
}
