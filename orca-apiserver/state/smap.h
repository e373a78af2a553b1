/* A map from text to a pointer, sorted by key, with lookups by prefix.
 *
 * It is a sorted array: daemons load it in key order, so insertions are at the end, and read it far more often than they change it. Keys are copied;
 * values belong to the owner. Threads: one owner. */
#ifndef ORCA_APISERVER_SMAP_H
#define ORCA_APISERVER_SMAP_H

#include <stdbool.h>
#include <stddef.h>

struct api_smap_entry {
  char *key;
  void *value;
};
struct api_smap {
  struct api_smap_entry *list;
  size_t count, size;
};

/* Returns the place of the key's value, which is NULL for a new key. Valid until the next change. */
void **api_smap_slot(struct api_smap *map, const char *key);
/* Returns the key's value; for a new key, `size` bytes of zeroes that free() releases. */
void *api_smap_record(struct api_smap *map, const char *key, size_t size);
bool api_smap_has(const struct api_smap *map, const char *key); /* also when its value is NULL */
void *api_smap_get(const struct api_smap *map, const char *key);
void *api_smap_take(struct api_smap *map, const char *key);         /* removes the entry; its value, NULL when there was none */
size_t api_smap_lower(const struct api_smap *map, const char *key); /* index of the first entry that is not before key */
/* Returns the first entry whose key starts with prefix, and their number in *count. */
const struct api_smap_entry *api_smap_prefix(const struct api_smap *map, const char *prefix, size_t *count);

/* Walks the entries under a prefix. Keys must be requested in ascending order; then each takes one step instead of a search. */
struct api_smap_walk {
  const struct api_smap_entry *list;
  size_t count, at, skip;
};
struct api_smap_walk api_smap_walk(const struct api_smap *map, const char *prefix);
void *api_smap_walk_to(struct api_smap_walk *walk, const char *rest); /* NULL: no such key; only forward */

void api_smap_clear(struct api_smap *map, void (*free_value)(void *value)); /* free_value may be NULL */

#endif
