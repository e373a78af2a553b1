#include "orca-proxy/recycler.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

/* Reuse would hide errors from AddressSanitizer. */
#if defined(__SANITIZE_ADDRESS__) || defined(ORCA_FUZZ)
#define KEPT_MAX ((size_t)0)
#else
#define KEPT_MAX RECYCLER_BYTES_MAX
#endif

struct recycled {
  struct recycled *next;
};

void *recycler_get(struct recycler *r, size_t size) {
  if (!KEPT_MAX || size > (RECYCLER_BINS - 1) * RECYCLER_STEP)
    return malloc(size);

  size_t bin = size ? (size + RECYCLER_STEP - 1) / RECYCLER_STEP : 1;
  struct recycled *first = r->kept[bin];
  if (!first)
    return malloc(bin * RECYCLER_STEP);

  r->kept[bin] = first->next;
  __builtin_prefetch(first->next, 1);
  r->bytes -= bin * RECYCLER_STEP;
  return first;
}

void *recycler_get_zeroed(struct recycler *r, size_t size) {
  void *memory = recycler_get(r, size);
  return memory ? memset(memory, 0, size) : NULL;
}

void recycler_put(struct recycler *r, void *memory) {
  if (!memory)
    return;

  size_t bin = malloc_usable_size(memory) / RECYCLER_STEP;
  if (bin == 0 || bin >= RECYCLER_BINS || r->bytes + bin * RECYCLER_STEP > KEPT_MAX) {
    free(memory);
    return;
  }

  struct recycled *first = memory;
  first->next = r->kept[bin];
  r->kept[bin] = first;
  r->bytes += bin * RECYCLER_STEP;
}

void recycler_fini(struct recycler *r) {
  for (size_t bin = 0; bin < RECYCLER_BINS; bin++)
    while (r->kept[bin]) {
      struct recycled *first = r->kept[bin];
      r->kept[bin] = first->next;
      free(first);
    }
  r->bytes = 0;
}
