/* Turns the latest reports of agents and proxies into observations. What this master has not heard is unknown, never zero.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_HISTORY_SAMPLER_H
#define ORCA_APISERVER_HISTORY_SAMPLER_H

#include "orca-apiserver/controllers/history/traffic_meter.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/history.h"
#include "orca-apiserver/state/stats.h"

/* Observes every node and service at the history's time. started_ms: when `stats` began to receive reports. */
void sampler_observe(struct history *h, struct traffic_meter *meter, const struct api_cache *cache, const struct api_stats *stats,
                     int64_t started_ms);

/* A history_filter_fn. A service's history ends when it can no longer be restored. A removed node's history stays until it expires. */
bool sampler_keeps_subject(const void *cache, const char *key, int64_t created_ms);

#endif
