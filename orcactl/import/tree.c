#include "orcactl/import/tree.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define CHUNK ((size_t)64 << 10)
#define BYTES_MAX ((size_t)256 << 20)

struct tree_chunk {
  struct tree_chunk *next;
  size_t used, size;
  _Alignas(16) char data[];
};

void tree_free(struct tree *tree) {
  while (tree->chunks) {
    struct tree_chunk *chunk = tree->chunks;
    tree->chunks = chunk->next;
    free(chunk);
  }
  *tree = (struct tree){0};
}

void *tree_alloc(struct tree *tree, size_t size) {
  size = (size + 15) & ~(size_t)15;
  struct tree_chunk *chunk = tree->chunks;
  if (tree->failed)
    return NULL;
  if (!chunk || chunk->size - chunk->used < size) {
    size_t room = size > CHUNK ? size : CHUNK;
    chunk = tree->bytes + room > BYTES_MAX ? NULL : xcalloc(1, sizeof *chunk + room);
    if (!chunk) {
      tree->failed = true;
      return NULL;
    }
    chunk->size = room;
    chunk->next = tree->chunks;
    tree->chunks = chunk;
    tree->bytes += room;
  }
  void *found = chunk->data + chunk->used;
  chunk->used += size;
  return found;
}

const char *tree_copy(struct tree *tree, const char *text, size_t len) {
  char *copy = tree_alloc(tree, len + 1);
  return copy ? memcpy(copy, text, len) : "";
}

const char *tree_printf(struct tree *tree, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  char *text = NULL;
  int len = vasprintf(&text, fmt, ap);
  va_end(ap);
  if (len < 0) {
    tree->failed = true;
    return "";
  }
  const char *copy = tree_copy(tree, text, (size_t)len);
  free(text);
  return copy;
}

struct tree_node *tree_new(struct tree *tree, enum tree_type type, const struct tree_node *at) {
  struct tree_node *node = tree_alloc(tree, sizeof *node);
  if (!node)
    return NULL;
  node->type = type;
  node->weight = 1;
  node->file = at ? at->file : NULL;
  node->line = at ? at->line : 0;
  return node;
}

struct tree_node *tree_new_text(struct tree *tree, const struct tree_node *at, const char *text) {
  struct tree_node *node = tree_new(tree, TREE_TEXT, at);
  if (node)
    node->text = text;
  return node;
}

static void append(struct tree *tree, struct tree_node *node, const char *key, const struct tree_node *value) {
  if (!node || !value)
    return;
  if (node->count == node->size) {
    size_t size = node->size ? node->size * 2 : 8;
    struct tree_entry *entries = tree_alloc(tree, size * sizeof *entries);
    if (!entries)
      return;
    if (node->count)
      memcpy(entries, node->entries, node->count * sizeof *entries);
    node->entries = entries;
    node->size = size;
  }
  node->entries[node->count++] = (struct tree_entry){key, value};
  node->weight += value->weight;
}

void tree_add(struct tree *tree, struct tree_node *list, const struct tree_node *value) {
  append(tree, list, NULL, value);
}

void tree_set(struct tree *tree, struct tree_node *map, const char *key, const struct tree_node *value) {
  for (size_t i = 0; map && value && i < map->count; i++)
    if (strcmp(map->entries[i].key, key) == 0) {
      map->weight += value->weight - map->entries[i].value->weight;
      map->entries[i].value = value;
      return;
    }
  append(tree, map, key, value);
}

void tree_set_text(struct tree *tree, struct tree_node *map, const char *key, const char *text) {
  tree_set(tree, map, key, tree_new_text(tree, map, text));
}

const struct tree_node *tree_get(const struct tree_node *map, const char *key) {
  for (size_t i = 0; map && map->type == TREE_MAP && i < map->count; i++)
    if (strcmp(map->entries[i].key, key) == 0)
      return map->entries[i].value;
  return NULL;
}

const char *tree_text(const struct tree_node *node) {
  return node && node->type == TREE_TEXT ? node->text : NULL;
}

const char *tree_get_text(const struct tree_node *map, const char *key) {
  return tree_text(tree_get(map, key));
}

bool tree_is_true(const struct tree_node *node) {
  const char *text = tree_text(node);
  return text && (strcasecmp(text, "true") == 0 || strcasecmp(text, "yes") == 0 || strcasecmp(text, "on") == 0);
}
