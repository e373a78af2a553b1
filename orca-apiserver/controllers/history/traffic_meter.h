/* Averages a service's traffic over all proxy reports between two samples. The latest report alone would miss bursts. Threads: one owner. */
#ifndef ORCA_APISERVER_HISTORY_TRAFFIC_METER_H
#define ORCA_APISERVER_HISTORY_TRAFFIC_METER_H

#include "orca-apiserver/state/stats.h"

struct traffic_meter {       /* starts zeroed */
  struct api_smap baselines; /* the counters at the last sample, by node and service */
  int64_t at_ms;
};

/* Sets the request rate, 5xx rate and p99 since the last reset. Returns false if the counters do not cover exactly that time. */
bool traffic_meter_read(const struct traffic_meter *meter, const struct api_stats *stats, const char *service, int64_t now_ms, struct api_rates *ret);
void traffic_meter_reset(struct traffic_meter *meter, const struct api_stats *stats, int64_t now_ms);
void traffic_meter_fini(struct traffic_meter *meter);

#endif
