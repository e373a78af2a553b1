/* Allocations that cannot fail: without memory the process logs one line and ends, and systemd starts it again.
 *
 * A daemon rebuilds its state after a restart, and a cgroup at its limit kills it before malloc() fails, so an error path for each allocation would
 * never run. Check sizes that come from a peer, a user or a file against a limit first. The data path of orca-proxy does not use these functions,
 * because its end cuts connections. Threads: any. */
#ifndef ORCA_COMMON_ALLOC_H
#define ORCA_COMMON_ALLOC_H

#include <stddef.h>
#include <stdlib.h>

[[noreturn]] void out_of_memory(void);

/* Checks the result of a library's constructor that fails only for lack of memory. */
static inline void *allocated(void *p) {
  if (!p)
    out_of_memory();
  return p;
}

/* These return a pointer for a size of 0, too. They are inline so that the static analyzer follows the memory. */
static inline void *xmalloc(size_t size) {
  return allocated(malloc(size ? size : 1));
}

static inline void *xcalloc(size_t count, size_t size) {
  return allocated(calloc(count ? count : 1, size ? size : 1));
}

static inline void *xreallocarray(void *p, size_t count, size_t size) {
  return allocated(reallocarray(p, count ? count : 1, size ? size : 1));
}

char *xstrdup(const char *s); /* NULL for NULL */
char *xstrndup(const char *s, size_t most) __attribute__((returns_nonnull));
void *xmemdup(const void *data, size_t len) __attribute__((returns_nonnull)); /* followed by a NUL that len does not count */
char *xasprintf(const char *fmt, ...) __attribute__((format(printf, 1, 2), returns_nonnull));

void free_strings(char **list, size_t count); /* each of them, and the list */

/* Returns the array with room for at least `needed` items, doubled as often as that takes. New items are not initialized. */
void *xgrow(void *items, size_t *capacity, size_t needed, size_t item_size) __attribute__((returns_nonnull));

/* The next free item of a growing array: `ARRAY_PUSH(list, count, capacity) = item`. Evaluates its arguments more than once. */
#define ARRAY_PUSH(items, count, capacity) (*((items) = xgrow((items), &(capacity), (count) + 1, sizeof(typeof(*(items)))), &(items)[(count)++]))

#endif
