/* What YAML files say, as a tree of texts, lists and maps in which every node has its place. Nodes are shared (aliases of YAML), so a node that was
 * read is never changed: changes make new ones.
 *
 * A tree owns its memory. Beyond TREE_BYTES_MAX it goes on allocating and sets `too_large`: a loop that can multiply its input checks that. Functions
 * that read take a NULL node. Threads: one owner. */
#ifndef ORCA_COMMON_YAML_TREE_H
#define ORCA_COMMON_YAML_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

#define TREE_BYTES_MAX ((size_t)64 << 20)
#define TREE_WEIGHT_MAX 200000 /* of a file, with its aliases written out */

enum tree_type { TREE_NULL, TREE_TEXT, TREE_LIST, TREE_MAP };
enum tree_tag { TREE_UNTAGGED, TREE_RESET, TREE_OVERRIDE }; /* !reset and !override of Compose */

struct tree_file {
  const char *name;   /* as messages print it */
  const char *folder; /* what its relative paths begin at */
};
struct tree_entry {
  const char *key; /* of a map; NULL in a list */
  const struct tree_node *value;
  bool taken; /* for whoever reads a copy of its own and wants to know what is left */
};
struct tree_node {
  enum tree_type type;
  enum tree_tag tag;
  unsigned line;                   /* of a map's value: that of its key. 0: unknown */
  bool plain;                      /* a text without quotes, which may be a number or a boolean */
  bool tags_below;                 /* a node in it may have a tag */
  bool fixed_keys;                 /* a map whose keys are settings, not names that the user chose */
  const char *text;                /* of a text */
  const struct variable_use *uses; /* of a text: where variables were filled in */
  struct tree_entry *entries;
  uint32_t *index; /* of a large map */
  size_t count, size;
  size_t weight; /* its nodes, and one for each 64 bytes of text */
  const struct tree_file *file;
};
struct tree {
  struct tree_chunk *chunks;
  size_t bytes;
  bool too_large;
};

/* Declares `entry`, a pointer to each entry of a list or map. */
#define tree_each(entry, node) for (struct tree_entry *entry = tree_next(node, NULL); entry; entry = tree_next(node, entry))
struct tree_entry *tree_next(const struct tree_node *node, struct tree_entry *entry);

void tree_free(struct tree *tree);                                                 /* wipes it: files have secrets */
void *tree_alloc(struct tree *tree, size_t size) __attribute__((returns_nonnull)); /* zeroed */
const char *tree_copy(struct tree *tree, const char *text, size_t len) __attribute__((returns_nonnull));
const char *tree_printf(struct tree *tree, const char *fmt, ...) __attribute__((format(printf, 2, 3), returns_nonnull));
const char *tree_take(struct tree *tree, char *text) __attribute__((returns_nonnull));           /* a copy; frees the text */
const char *tree_take_buf(struct tree *tree, struct buf *text) __attribute__((returns_nonnull)); /* likewise; a failed one sets `too_large` */

/* at: the node whose place the new one gets; may be NULL. */
struct tree_node *tree_new(struct tree *tree, enum tree_type type, const struct tree_node *at) __attribute__((returns_nonnull));
struct tree_node *tree_new_text(struct tree *tree, const struct tree_node *at, const char *text) __attribute__((returns_nonnull));
/* Like the node, without its entries. */
struct tree_node *tree_new_like(struct tree *tree, const struct tree_node *node) __attribute__((returns_nonnull));
/* With lists and maps of its own at every depth. */
struct tree_node *tree_clone(struct tree *tree, const struct tree_node *node) __attribute__((returns_nonnull));
/* A new map with the key's value replaced, added or, for NULL, left out. map may be NULL. */
struct tree_node *tree_with(struct tree *tree, const struct tree_node *map, const char *key, const struct tree_node *value)
    __attribute__((returns_nonnull));

/* A NULL value has no effect on these. */
void tree_add(struct tree *tree, struct tree_node *list, const struct tree_node *value);
void tree_set(struct tree *tree, struct tree_node *map, const char *key, const struct tree_node *value); /* replaces a value that is there */
void tree_set_text(struct tree *tree, struct tree_node *map, const char *key, const char *text);

struct tree_entry *tree_find(const struct tree_node *map, const char *key);
const struct tree_node *tree_get(const struct tree_node *map, const char *key);
size_t tree_count(const struct tree_node *node);
const char *tree_text(const struct tree_node *node); /* NULL: it is no text */
const char *tree_get_text(const struct tree_node *map, const char *key);
bool tree_is(const struct tree_node *node, const char *text);
bool tree_is_true(const struct tree_node *node); /* true, yes, y or on */

#endif
