#include "orca-apiserver/state/history.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define UNKNOWN 0x7fc0u /* a NaN */

const char *const history_node_metrics[HISTORY_METRICS] = {"cpu",          "cpu_percent", "memory",     "memory_percent",
                                                           "disk_percent", "net_rx_rate", "net_tx_rate"};
const char *const history_service_metrics[HISTORY_METRICS] = {"cpu",           "memory",      "net_rx_rate", "net_tx_rate",
                                                              "requests_rate", "errors_rate", "p99_ms"};

struct history_thing {
  uint16_t fine[HISTORY_METRICS][HISTORY_FINE], coarse[HISTORY_METRICS][HISTORY_COARSE];
  double sums[HISTORY_METRICS]; /* of the newest coarse place */
  uint16_t counts[HISTORY_METRICS];
  int64_t used; /* the last coarse place with a value */
};

static uint16_t pack(double value) {
  float f = (float)value;
  uint32_t bits;
  if (isnan(value))
    return UNKNOWN;
  memcpy(&bits, &f, sizeof bits);
  return (uint16_t)((bits + 0x7fffu + (bits >> 16 & 1)) >> 16); /* round to nearest, ties to even */
}

static double unpack(uint16_t packed) {
  uint32_t bits = (uint32_t)packed << 16;
  float f;
  memcpy(&f, &bits, sizeof f);
  return (double)f;
}

void history_fini(struct history *h) {
  api_smap_clear(&h->things, free);
}

static void clear(uint16_t *ring, size_t size, int64_t after, int64_t to) {
  if (to - after > (int64_t)size)
    after = to - (int64_t)size;
  while (after < to)
    ring[(size_t)++after % size] = UNKNOWN;
}

static void advance_thing(struct history_thing *t, const struct history *h, int64_t fine, int64_t coarse) {
  for (size_t m = 0; m < HISTORY_METRICS; m++) {
    clear(t->fine[m], HISTORY_FINE, h->fine, fine);
    clear(t->coarse[m], HISTORY_COARSE, h->coarse, coarse);
    if (coarse > h->coarse) {
      t->sums[m] = 0;
      t->counts[m] = 0;
    }
  }
}

void history_advance(struct history *h, int64_t now_ms) {
  int64_t fine = now_ms / HISTORY_FINE_MS, coarse = now_ms / HISTORY_COARSE_MS;
  size_t kept = 0;
  if (fine <= h->fine) /* the clock was set back: the newest place is written again */
    return;
  for (size_t i = 0; i < h->things.count; i++) {
    struct history_thing *t = h->things.list[i].value;
    if (t)
      advance_thing(t, h, fine, coarse);
    if (t && t->used > coarse - (int64_t)HISTORY_COARSE) {
      h->things.list[kept++] = h->things.list[i];
      continue;
    }
    free(h->things.list[i].key);
    free(t);
  }
  h->things.count = kept;
  h->fine = fine;
  h->coarse = coarse;
}

static struct history_thing *thing_new(void) {
  struct history_thing *t = xcalloc(1, sizeof *t);
  for (size_t m = 0; m < HISTORY_METRICS; m++) {
    clear(t->fine[m], HISTORY_FINE, 0, HISTORY_FINE);
    clear(t->coarse[m], HISTORY_COARSE, 0, HISTORY_COARSE);
  }
  return t;
}

void history_put(struct history *h, const char *key, const double values[HISTORY_METRICS]) {
  struct history_thing *t = api_smap_get(&h->things, key);
  if (!t && h->things.count >= HISTORY_THINGS_MAX)
    return;
  if (!t)
    *api_smap_slot(&h->things, key) = t = thing_new();
  t->used = h->coarse;
  for (size_t m = 0; m < HISTORY_METRICS; m++) {
    t->fine[m][(size_t)h->fine % HISTORY_FINE] = pack(values[m]);
    if (isnan(values[m]))
      continue;
    t->sums[m] += values[m];
    t->counts[m]++;
    t->coarse[m][(size_t)h->coarse % HISTORY_COARSE] = pack(t->sums[m] / t->counts[m]);
  }
}

int64_t history_interval_ms(const struct history_range *range) {
  return range->coarse ? HISTORY_COARSE_MS : HISTORY_FINE_MS;
}

struct history_range history_range(const struct history *h, int64_t from_ms) {
  struct history_range r = {.coarse = from_ms / HISTORY_FINE_MS < h->fine - (int64_t)HISTORY_FINE};
  int64_t newest = r.coarse ? h->coarse : h->fine, most = r.coarse ? HISTORY_COARSE : HISTORY_FINE;
  r.first = from_ms / history_interval_ms(&r);
  if (r.first <= newest - most)
    r.first = newest - most + 1;
  r.count = r.first <= newest ? (size_t)(newest - r.first + 1) : 0;
  return r;
}

double history_value(const void *thing, unsigned metric, const struct history_range *range, size_t index) {
  const struct history_thing *t = thing;
  size_t at = (size_t)range->first + index;
  return unpack(range->coarse ? t->coarse[metric][at % HISTORY_COARSE] : t->fine[metric][at % HISTORY_FINE]);
}
