#include "orca-apiserver/controllers/history/sampler.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"

#define REPORT_AGE_MAX_MS 60000

struct sampler {
  struct history *history;
  const struct api_cache *cache;
  const struct api_stats *stats;
  const struct traffic_meter *meter; /* NULL after the first observation of an interval */
  int64_t started_ms;
};

struct service_usage {
  double cpu, memory, rx, tx;
};

/* A report is in the future after the clock was set back. */
static bool is_fresh(const struct sampler *s, int64_t reported_ms) {
  return llabs(s->history->now_ms - reported_ms) <= REPORT_AGE_MAX_MS;
}

static const struct api_node_use *fresh_node_use(const struct sampler *s, const char *node) {
  const struct api_node_use *use = api_stats_node(s->stats, node);
  return use && is_fresh(s, use->at_ms) ? use : NULL;
}

static double if_known(bool known, double value) {
  return known ? value : NAN;
}

static double percent(double part, double whole) {
  return whole > 0 ? part * 100 / whole : NAN;
}

static void observe_node(const struct sampler *s, const char *name) {
  const Model__NodeStatus *status = api_cache_node_status(s->cache, name);
  const struct api_node_use *use = fresh_node_use(s, name);
  if (!status || !use)
    return;

  const double cpu = if_known(use->has_cpu, use->cpu_milli / 1000.0);
  const double values[HISTORY_METRICS] = {cpu,
                                          percent(cpu, status->cpu_milli / 1000.0),
                                          (double)use->memory,
                                          percent((double)use->memory, (double)status->memory),
                                          if_known(status->has_disk_percent, status->disk_percent),
                                          if_known(use->has_rates, (double)use->rx_rate),
                                          if_known(use->has_rates, (double)use->tx_rate)};

  char key[HISTORY_KEY_MAX];
  history_node_key(key, name);
  history_put(s->history, key, 0, values);
}

static bool is_running(const struct sampler *s, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(s->cache, instance);
  return status && status->phase == MODEL__PHASE__PHASE_RUNNING;
}

static struct service_usage sum_usage(const struct sampler *s, const char *project, const char *name) {
  static const struct service_usage unknown = {NAN, NAN, NAN, NAN};
  struct service_usage sum = {0};
  bool any_reported = false, any_missing = false, any_rates = false, rates_pending = false;

  struct api_records instances = api_records_of(s->cache, API_INSTANCES, project, name);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    const struct api_node_use *node = fresh_node_use(s, PB_STR(instance->node));
    const struct api_usage *usage = api_stats_instance(s->stats, project, name, instance->number);

    if (usage && is_fresh(s, usage->at_ms)) {
      sum.cpu += usage->cpu_milli / 1000.0;
      sum.memory += (double)usage->memory;
      sum.rx += (double)usage->rx_rate;
      sum.tx += (double)usage->tx_rate;
      any_reported = true;
      any_rates |= usage->has_rates;
      rates_pending |= node && !node->has_cpu; /* a rate needs the node's second report */
    } else if (is_running(s, instance)) {
      /* A total without a healthy node's instances would look like a drop in usage. */
      if (!node && api_node_is_ready(s->cache, PB_STR(instance->node)))
        return unknown;
      any_missing = true;
    }
  }

  if (any_missing && !any_reported)
    return unknown;
  if (!any_rates || rates_pending)
    sum.rx = sum.tx = NAN;
  return sum;
}

static void observe_service(const struct sampler *s, const Model__Service *service) {
  char key[HISTORY_KEY_MAX];
  history_service_key(key, PB_STR(service->project), PB_STR(service->name));

  /* The average becomes the sample, and the latest report can then raise its peak. */
  struct api_rates rates;
  if (s->meter && traffic_meter_read(s->meter, s->stats, key + strlen(HISTORY_SERVICE), s->history->now_ms, &rates) && rates.known) {
    const double p99_ms = if_known(rates.p99_us >= 0, (double)rates.p99_us / 1000);
    history_put(s->history, key, service->created_ms, (const double[HISTORY_METRICS]){NAN, NAN, NAN, NAN, rates.requests, rates.errors_5xx, p99_ms});
  }

  api_stats_traffic(s->stats, key + strlen(HISTORY_SERVICE), s->history->now_ms, &rates);
  const bool includes_old_requests = rates.from_first_report && service->created_ms < s->started_ms;
  const bool has_traffic = rates.known && !rates.unreliable && !includes_old_requests;

  const struct service_usage usage = sum_usage(s, PB_STR(service->project), PB_STR(service->name));
  const double values[HISTORY_METRICS] = {usage.cpu,
                                          usage.memory,
                                          usage.rx,
                                          usage.tx,
                                          if_known(has_traffic, rates.requests),
                                          if_known(has_traffic, rates.errors_5xx),
                                          if_known(has_traffic && rates.p99_us >= 0, (double)rates.p99_us / 1000)};
  history_put(s->history, key, service->created_ms, values);
}

void sampler_observe(struct history *h, struct traffic_meter *meter, const struct api_cache *cache, const struct api_stats *stats,
                     int64_t started_ms) {
  const bool is_sample = h->now_ms / HISTORY_SAMPLE_MS != meter->at_ms / HISTORY_SAMPLE_MS;
  const struct sampler s = {.history = h, .cache = cache, .stats = stats, .meter = is_sample ? meter : NULL, .started_ms = started_ms};

  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    observe_node(&s, PB_STR(node->name));

  struct api_records services = api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));)
    observe_service(&s, service);

  if (is_sample)
    traffic_meter_reset(meter, stats, h->now_ms);
}

bool sampler_keeps_subject(const void *cache, const char *key, int64_t created_ms) {
  if (strncmp(key, HISTORY_SERVICE, strlen(HISTORY_SERVICE)) != 0)
    return created_ms == 0;

  const Model__Service *service = api_record(cache, API_SERVICES, key + strlen(HISTORY_SERVICE), NULL);
  const Model__Removed *removed = api_record(cache, API_REMOVED, key + strlen(HISTORY_SERVICE), NULL);
  if (!service && removed) /* `orcactl undelete` or a failed atomic deploy can restore it */
    service = removed->service;
  return service && service->created_ms == created_ms;
}
