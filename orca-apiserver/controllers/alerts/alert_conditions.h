/* What somebody should be told about: derived from the cache alone, so that it ends when its cause does. Threads: pure functions. */
#ifndef ORCA_APISERVER_ALERT_CONDITIONS_H
#define ORCA_APISERVER_ALERT_CONDITIONS_H

#include "orca-apiserver/controllers/alerts/alerts.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/stats.h"

struct alert_condition {
  char id[ALERT_ID_MAX]; /* "service-down.shop.db": one segment of a path */
  const char *project;   /* borrowed; "": of the cluster */
  char text[512];        /* "shop/db is down: none of 2 instances is ready" */
  int64_t delay_ms;      /* how long it must last before anybody is told */
};
typedef void alert_condition_fn(void *arg, const struct alert_condition *condition);

void alert_conditions(const struct api_cache *cache, const struct api_stats *stats, int64_t now_ms, alert_condition_fn *each, void *arg);
/* The conditions of expiry.h. */
void alert_expiries(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, alert_condition_fn *each, void *arg);

#endif
