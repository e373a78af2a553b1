#include "common/logs/newest_times.h"

#include <assert.h>

#include "common/alloc.h"

static int newest_first(const void *a, const void *b) {
  const int64_t *x = a, *y = b;
  return (*x < *y) - (*x > *y);
}

void newest_times_add(struct newest_times *newest, int64_t ns) {
  if (newest->count > 4 * newest->limit)
    newest_times_cutoff(newest);
  ARRAY_PUSH(newest->times, newest->count, newest->capacity) = ns;
}

int64_t newest_times_cutoff(struct newest_times *newest) {
  assert(newest->limit);
  if (newest->count <= newest->limit)
    return 0;

  qsort(newest->times, newest->count, sizeof *newest->times, newest_first);
  newest->count = newest->limit + 1;
  return newest->times[newest->limit - 1];
}
