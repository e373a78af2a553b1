/* A day of figures of nodes and services, in memory: every 15 seconds for the last hour, and averages of 5 minutes for the last 24 hours.
 *
 * A series takes 1,056 bytes, since each value is stored in 16 bits (the upper half of a float, within 0.4 %). With at most HISTORY_THINGS_MAX nodes
 * and services, all series together take at most 7.6 MB. Threads: pure functions; one owner. */
#ifndef ORCA_APISERVER_HISTORY_H
#define ORCA_APISERVER_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "orca-apiserver/state/smap.h"

#define HISTORY_THINGS_MAX 1024u
#define HISTORY_METRICS 7u
#define HISTORY_FINE_MS INT64_C(15000)
#define HISTORY_FINE 240u
#define HISTORY_COARSE_MS INT64_C(300000)
#define HISTORY_COARSE 288u

extern const char *const history_node_metrics[HISTORY_METRICS];    /* "cpu_percent" … */
extern const char *const history_service_metrics[HISTORY_METRICS]; /* "requests_rate" … */

struct history {
  struct api_smap things; /* "node/NAME", "service/PROJECT/NAME" → struct history_thing */
  int64_t fine, coarse;   /* numbers of the newest places: time / interval */
};

void history_fini(struct history *h);
/* Starts the places for this time; what was not recorded since the last one stays unknown. Forgets what has had no value for a day. */
void history_advance(struct history *h, int64_t now_ms);
/* Records the current values; NAN: unknown. Nothing happens when there are too many things. */
void history_put(struct history *h, const char *key, const double values[HISTORY_METRICS]);

struct history_range {
  bool coarse;
  int64_t first; /* number of the first place */
  size_t count;
};
/* The places from from_ms to now, as fine as they are kept. */
struct history_range history_range(const struct history *h, int64_t from_ms);
int64_t history_interval_ms(const struct history_range *range);
/* The value at a place of the range; NAN: unknown. thing: a value of h->things. */
double history_value(const void *thing, unsigned metric, const struct history_range *range, size_t index);

#endif
