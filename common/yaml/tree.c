#include "common/yaml/tree.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define CHUNK ((size_t)64 << 10)
#define INDEXED_MIN 32 /* entries */

struct tree_chunk {
  struct tree_chunk *next;
  size_t used, size;
  alignas(16) char data[];
};

/* ---- memory ---- */

void tree_free(struct tree *tree) {
  while (tree->chunks) {
    struct tree_chunk *chunk = tree->chunks;
    tree->chunks = chunk->next;
    explicit_bzero(chunk->data, chunk->used);
    free(chunk);
  }
  *tree = (struct tree){0};
}

void *tree_alloc(struct tree *tree, size_t size) {
  size = (size + 15) & ~(size_t)15;
  struct tree_chunk *chunk = tree->chunks;
  if (!chunk || chunk->size - chunk->used < size) {
    size_t room = size > CHUNK ? size : CHUNK;
    chunk = xcalloc(1, sizeof *chunk + room);
    chunk->size = room;
    chunk->next = tree->chunks;
    tree->chunks = chunk;
    tree->bytes += room;
    tree->too_large |= tree->bytes > TREE_BYTES_MAX;
  }
  void *found = chunk->data + chunk->used;
  chunk->used += size;
  return found;
}

const char *tree_copy(struct tree *tree, const char *text, size_t len) {
  return memcpy(tree_alloc(tree, len + 1), text, len);
}

const char *tree_take(struct tree *tree, char *text) {
  const char *copy = tree_copy(tree, text, strlen(text));
  free(text);
  return copy;
}

const char *tree_take_buf(struct tree *tree, struct buf *text) {
  const char *copy = tree_copy(tree, buf_str(text), text->len);
  tree->too_large |= buf_failed(text);
  buf_wipe(text);
  return copy;
}

const char *tree_printf(struct tree *tree, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  char *text;
  if (vasprintf(&text, fmt, ap) < 0)
    out_of_memory();
  va_end(ap);
  return tree_take(tree, text);
}

/* ---- the index of a map: twice as many slots as there is room for entries; a slot has an entry's number plus one ---- */

static uint32_t *slot_of(const struct tree_node *map, const char *key) {
  uint32_t hash = 2166136261u;
  for (const char *p = key; *p; p++)
    hash = (hash ^ (uint8_t)*p) * 16777619u;
  size_t mask = map->size * 2 - 1, at = (hash ^ hash >> 15) & mask;
  while (map->index[at] && strcmp(map->entries[map->index[at] - 1].key, key) != 0)
    at = (at + 1) & mask;
  return &map->index[at];
}

static void grow(struct tree *tree, struct tree_node *node) {
  node->size = node->size ? node->size * 2 : 4;
  struct tree_entry *entries = tree_alloc(tree, node->size * sizeof *entries);
  if (node->count)
    memcpy(entries, node->entries, node->count * sizeof *entries);
  node->entries = entries;
  if (node->type != TREE_MAP || node->size < INDEXED_MIN)
    return;
  node->index = tree_alloc(tree, node->size * 2 * sizeof *node->index);
  for (size_t i = 0; i < node->count; i++)
    *slot_of(node, entries[i].key) = (uint32_t)i + 1;
}

/* ---- making nodes ---- */

struct tree_node *tree_new(struct tree *tree, enum tree_type type, const struct tree_node *at) {
  struct tree_node *node = tree_alloc(tree, sizeof *node);
  *node = (struct tree_node){.type = type, .weight = 1, .file = at ? at->file : NULL, .line = at ? at->line : 0};
  return node;
}

struct tree_node *tree_new_text(struct tree *tree, const struct tree_node *at, const char *text) {
  struct tree_node *node = tree_new(tree, TREE_TEXT, at);
  node->text = text;
  node->weight += strlen(text) / 64;
  return node;
}

struct tree_node *tree_new_like(struct tree *tree, const struct tree_node *node) {
  struct tree_node *copy = tree_new(tree, node->type, node);
  if (node->type == TREE_TEXT)
    *copy = *node;
  copy->tag = node->tag;
  copy->fixed_keys = node->fixed_keys;
  return copy;
}

static void append(struct tree *tree, struct tree_node *node, const char *key, const struct tree_node *value) {
  if (node->count == node->size)
    grow(tree, node);
  if (node->index)
    *slot_of(node, key) = (uint32_t)node->count + 1;
  node->entries[node->count++] = (struct tree_entry){.key = key, .value = value};
  node->tags_below |= value->tag != TREE_UNTAGGED || value->tags_below;
  node->weight += value->weight + (key ? strlen(key) / 64 : 0);
}

struct tree_node *tree_clone(struct tree *tree, const struct tree_node *node) {
  struct tree_node *copy = tree_new_like(tree, node);
  tree_each(e, node) append(tree, copy, e->key, e->value->type == TREE_TEXT ? e->value : tree_clone(tree, e->value));
  return copy;
}

struct tree_node *tree_with(struct tree *tree, const struct tree_node *map, const char *key, const struct tree_node *value) {
  struct tree_node *copy = map && map->type == TREE_MAP ? tree_new_like(tree, map) : tree_new(tree, TREE_MAP, map ? map : value);
  tree_each(e, map) if (e->key && (value || strcmp(e->key, key) != 0)) append(tree, copy, e->key, e->value);
  tree_set(tree, copy, key, value);
  return copy;
}

void tree_add(struct tree *tree, struct tree_node *list, const struct tree_node *value) {
  if (value)
    append(tree, list, NULL, value);
}

void tree_set(struct tree *tree, struct tree_node *map, const char *key, const struct tree_node *value) {
  struct tree_entry *old = value ? tree_find(map, key) : NULL;
  if (old) {
    map->weight += value->weight - old->value->weight;
    map->tags_below |= value->tag != TREE_UNTAGGED || value->tags_below;
    old->value = value;
  } else if (value) {
    append(tree, map, key, value);
  }
}

void tree_set_text(struct tree *tree, struct tree_node *map, const char *key, const char *text) {
  tree_set(tree, map, key, tree_new_text(tree, map, text));
}

/* ---- reading ---- */

struct tree_entry *tree_next(const struct tree_node *node, struct tree_entry *entry) {
  if (!tree_count(node))
    return NULL;
  entry = entry ? entry + 1 : node->entries;
  return entry < node->entries + node->count ? entry : NULL;
}

struct tree_entry *tree_find(const struct tree_node *map, const char *key) {
  if (!map || map->type != TREE_MAP)
    return NULL;
  if (map->index) {
    uint32_t slot = *slot_of(map, key);
    return slot ? &map->entries[slot - 1] : NULL;
  }
  for (size_t i = 0; i < map->count; i++)
    if (strcmp(map->entries[i].key, key) == 0)
      return &map->entries[i];
  return NULL;
}

const struct tree_node *tree_get(const struct tree_node *map, const char *key) {
  const struct tree_entry *entry = tree_find(map, key);
  return entry ? entry->value : NULL;
}

size_t tree_count(const struct tree_node *node) {
  return node ? node->count : 0;
}

const char *tree_text(const struct tree_node *node) {
  return node && node->type == TREE_TEXT ? node->text : NULL;
}

const char *tree_get_text(const struct tree_node *map, const char *key) {
  return tree_text(tree_get(map, key));
}

bool tree_is(const struct tree_node *node, const char *text) {
  return tree_text(node) && strcmp(node->text, text) == 0;
}

bool tree_is_true(const struct tree_node *node) {
  const char *text = tree_text(node);
  return text && (strcasecmp(text, "true") == 0 || strcasecmp(text, "yes") == 0 || strcasecmp(text, "y") == 0 || strcasecmp(text, "on") == 0);
}
