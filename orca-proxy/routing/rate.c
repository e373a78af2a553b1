#include "orca-proxy/routing/rate.h"

#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"

#define SETS 16384u
#define WAYS 4u
#define TIME_BITS 48 /* microseconds: nine years */
#define TIME_MASK ((UINT64_C(1) << TIME_BITS) - 1)

struct rate_table {
  _Atomic uint64_t entries[SETS * WAYS]; /* 16 bits of the client's hash, then its time */
};

struct rate_table *rate_table_new(void) {
  return calloc(1, sizeof(struct rate_table)); /* untouched pages take no memory */
}

void rate_table_free(struct rate_table *t) {
  free(t);
}

struct rate_limit rate_parse(const char *text, uint32_t burst) {
  char *end;
  unsigned long n = strtoul(text, &end, 10);
  uint64_t unit = *end != '/' ? 0 : end[1] == 'h' ? UINT64_C(3600) : end[1] == 'm' ? 60 : 1;
  if (!n || n > 1000000 || !unit)
    return (struct rate_limit){0};
  uint64_t gap = unit * 1000000 / n;
  return (struct rate_limit){.gap_us = gap ? (uint32_t)(gap < UINT32_MAX ? gap : UINT32_MAX) : 1, .burst = burst ? burst : (uint32_t)n * 2};
}

static uint64_t hash_of(uint32_t service, const uint8_t addr[16]) {
  static const uint8_t v4[12] = {[10] = 0xff, [11] = 0xff};
  uint8_t key[20];
  memcpy(key, &service, 4);
  memcpy(key + 4, addr, 16);
  return crypto_table_hash(key, memcmp(addr, v4, sizeof v4) == 0 ? 20 : 12);
}

uint32_t rate_take(struct rate_table *t, const struct rate_limit *limit, uint32_t service, const uint8_t addr[16], int64_t now_us) {
  uint64_t hash = hash_of(service, addr), tag = hash >> TIME_BITS << TIME_BITS, now = (uint64_t)now_us & TIME_MASK;
  uint64_t span = (uint64_t)limit->burst * limit->gap_us;
  _Atomic uint64_t *set = &t->entries[(hash & (SETS - 1)) * WAYS];
  for (;;) {
    _Atomic uint64_t *use = NULL;
    uint64_t old = 0, earliest = UINT64_MAX;
    for (unsigned i = 0; i < WAYS; i++) {
      uint64_t value = atomic_load_explicit(&set[i], memory_order_relaxed), until = value & TIME_MASK;
      if ((value & ~TIME_MASK) == tag && until > now) {
        use = &set[i];
        old = value;
        break;
      }
      if (until < earliest) {
        earliest = until;
        use = &set[i];
        old = value;
      }
    }
    uint64_t until = (old & ~TIME_MASK) == tag && (old & TIME_MASK) > now ? old & TIME_MASK : now;
    uint64_t next = until + limit->gap_us;
    if (next - now > span)
      return (uint32_t)((next - now - span + 999999) / 1000000);
    if (atomic_compare_exchange_weak_explicit(use, &old, tag | (next & TIME_MASK), memory_order_relaxed, memory_order_relaxed))
      return 0;
  }
}
