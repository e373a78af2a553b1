#include "orca-apiserver/controllers/history/traffic_meter.h"

#include <stdio.h>
#include <stdlib.h>

#define PERIOD_MIN_MS 4000
#define PERIOD_MAX_MS 20000
#define IDLE_MS 13000 /* a proxy with requests reports at least every 10 s */
#define BASELINE_KEY_MAX 200u

struct baseline {
  struct api_totals totals;
  int64_t reported_ms;
  bool disconnected;
};

static void baseline_key(char key[BASELINE_KEY_MAX], const char *node, const char *service) {
  snprintf(key, BASELINE_KEY_MAX, "%.64s %.130s", node, service);
}

/* Reports and samples are not aligned, so steady traffic is divided by the time between the reports. */
static double covered_seconds(const struct traffic_meter *meter, const struct baseline *from, int64_t reported_ms, int64_t now_ms) {
  bool was_idle = meter->at_ms - from->reported_ms > IDLE_MS;
  if (was_idle || reported_ms - from->reported_ms < PERIOD_MIN_MS)
    return (double)(now_ms - meter->at_ms) / 1000;
  return (double)(reported_ms - from->reported_ms) / 1000;
}

bool traffic_meter_read(const struct traffic_meter *meter, const struct api_stats *stats, const char *service, int64_t now_ms,
                        struct api_rates *ret) {
  /* A period shorter than the time between reports may contain none. */
  if (now_ms - meter->at_ms < IDLE_MS || now_ms - meter->at_ms > PERIOD_MAX_MS)
    return false;

  struct api_rates rates = {0};
  uint64_t latency[API_LATENCY_BUCKETS] = {0};
  for (size_t i = 0; i < stats->proxies.count; i++) {
    const struct api_proxy_stats *proxy = stats->proxies.list[i].value;
    const struct api_traffic *traffic = api_smap_get(&proxy->services, service);
    if (!traffic)
      continue;

    char key[BASELINE_KEY_MAX];
    baseline_key(key, stats->proxies.list[i].key, service);
    const struct baseline *from = api_smap_get(&meter->baselines, key);
    if (!from || (from->disconnected && traffic->totals.requests != from->totals.requests))
      return false;

    double seconds = covered_seconds(meter, from, proxy->at_ms, now_ms);
    rates.known = true;
    rates.requests += (double)(traffic->totals.requests - from->totals.requests) / seconds;
    rates.errors_5xx += (double)(traffic->totals.errors_5xx - from->totals.errors_5xx) / seconds;
    for (size_t k = 0; k < API_LATENCY_BUCKETS; k++)
      latency[k] += traffic->totals.latency[k] - from->totals.latency[k];
  }

  rates.p99_us = api_stats_quantile(latency, 0.99);
  *ret = rates;
  return true;
}

void traffic_meter_reset(struct traffic_meter *meter, const struct api_stats *stats, int64_t now_ms) {
  meter->at_ms = now_ms;
  for (size_t i = 0; i < stats->proxies.count; i++) {
    const struct api_proxy_stats *proxy = stats->proxies.list[i].value;
    for (size_t k = 0; k < proxy->services.count; k++) {
      const struct api_traffic *traffic = proxy->services.list[k].value;
      char key[BASELINE_KEY_MAX];
      baseline_key(key, stats->proxies.list[i].key, proxy->services.list[k].key);

      struct baseline *baseline = api_smap_record(&meter->baselines, key, sizeof *baseline);
      *baseline = (struct baseline){.totals = traffic->totals, .reported_ms = proxy->at_ms, .disconnected = traffic->reports_ended};
    }
  }
}

void traffic_meter_fini(struct traffic_meter *meter) {
  api_smap_clear(&meter->baselines, free);
}
