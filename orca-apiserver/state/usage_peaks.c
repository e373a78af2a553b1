#include "orca-apiserver/state/usage_peaks.h"

#include <stdlib.h>

#define HOUR_MS INT64_C(3600000)
#define HOURS 168 /* a week */
#define MEMORY_STEP (UINT64_C(16) << 20)
#define CPU_STEP 50u

struct hour {
  uint32_t number; /* since 1970 */
  uint32_t cpu_milli;
  uint64_t memory;
};
struct peaks {
  struct hour hours[HOURS];
};

void usage_peaks_add(struct api_smap *map, const char *service, uint64_t memory, uint32_t cpu_milli, int64_t now_ms) {
  struct peaks *p = api_smap_record(map, service, sizeof *p);
  uint32_t number = (uint32_t)(now_ms / HOUR_MS);
  struct hour *h = &p->hours[number % HOURS];
  if (h->number != number)
    *h = (struct hour){.number = number};
  if (memory > h->memory)
    h->memory = memory;
  if (cpu_milli > h->cpu_milli)
    h->cpu_milli = cpu_milli;
}

static int by_size(const void *a, const void *b) {
  const uint32_t *x = a, *y = b;
  return (*x > *y) - (*x < *y);
}

bool usage_peaks_limits(const struct api_smap *map, const char *service, int64_t now_ms, struct usage_limits *ret) {
  const struct peaks *p = api_smap_get(map, service);
  uint32_t now = (uint32_t)(now_ms / HOUR_MS), oldest = now, cpu[HOURS], count = 0;
  *ret = (struct usage_limits){0};
  for (size_t i = 0; p && i < HOURS; i++) {
    const struct hour *h = &p->hours[i];
    if (!h->number || h->number + HOURS <= now)
      continue;
    oldest = h->number < oldest ? h->number : oldest;
    ret->memory_peak = h->memory > ret->memory_peak ? h->memory : ret->memory_peak;
    cpu[count++] = h->cpu_milli;
  }
  if (!count)
    return false;
  qsort(cpu, count, sizeof *cpu, by_size);
  ret->since_ms = oldest * HOUR_MS;
  ret->cpu_peak = cpu[count - 1];
  /* Too little memory ends a program: a quarter more than the peak. Too little CPU only delays it: one hour in twenty may be above. */
  uint32_t usual = cpu[(count - 1) * 95 / 100];
  ret->memory = (ret->memory_peak + ret->memory_peak / 4 + MEMORY_STEP - 1) / MEMORY_STEP * MEMORY_STEP;
  ret->cpu = (usual + usual / 4 + CPU_STEP) / CPU_STEP * CPU_STEP;
  return true;
}
