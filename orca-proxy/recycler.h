/* Keeps small freed allocations for reuse. HTTP/2 allocates about twenty for each stream, and frees those of many streams at once, which overflows
 * the thread cache of malloc(). All memory comes from malloc(), so free() and realloc() accept it too. Threads: one owner. */
#ifndef ORCA_PROXY_RECYCLER_H
#define ORCA_PROXY_RECYCLER_H

#include <stddef.h>

#define RECYCLER_STEP ((size_t)32)
#define RECYCLER_BINS ((size_t)40)
#define RECYCLER_BYTES_MAX ((size_t)1 << 20)

struct recycled;

struct recycler {                       /* all zeroes: empty */
  struct recycled *kept[RECYCLER_BINS]; /* [n]: of at least n * RECYCLER_STEP bytes */
  size_t bytes;
};

/* These return NULL when memory runs out. */
void *recycler_get(struct recycler *r, size_t size);
void *recycler_get_zeroed(struct recycler *r, size_t size);
void recycler_put(struct recycler *r, void *memory); /* accepts NULL */
void recycler_fini(struct recycler *r);

#endif
