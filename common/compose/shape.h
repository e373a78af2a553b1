/* The keys of the Compose specification: which forms each may have, and how a later file's value goes on top of an earlier one's. Inside of
 * common/compose only. */
#ifndef ORCA_COMMON_COMPOSE_SHAPE_H
#define ORCA_COMMON_COMPOSE_SHAPE_H

#include "common/compose/reader.h"

enum shape_kind {
  SHAPE_ANY, /* not checked */
  SHAPE_TEXT,
  SHAPE_PATH,
  SHAPE_FLAG,
  SHAPE_NUMBER,
  SHAPE_BYTES,
  SHAPE_DURATION,
  SHAPE_PAIRS, /* a map of texts and nulls, or a list of NAME=VALUE */
  SHAPE_KEYS,  /* a map with the keys in `inner` */
  SHAPE_NAMED, /* a map from names to `inner`, or a list of names */
  SHAPE_LIST,  /* of `inner`; a single one may stand without a list */
};

typedef const struct tree_node *form_fn(struct compose *c, const struct tree_node *node);
typedef const char *identity_fn(struct tree *tree, const struct tree_node *item);

struct shape {
  const char *key; /* NULL ends a list of keys */
  enum shape_kind kind;
  const struct shape *inner;
  form_fn *before;       /* makes the long form of a short one, and leaves others as they are */
  form_fn *after;        /* completes the long form */
  identity_fn *identity; /* of a list: a later item replaces an earlier one that has the same. NULL: all stay */
  bool keeps_empty;      /* of a list: an empty text is an item */
  bool replaced;         /* a later file's value is not merged with it */
};

extern const struct shape shape_of_project, shape_of_service;

/* ---- long_form.c ---- */

const struct shape *shape_find(const struct shape *keys, const char *key); /* NULL: unknown */
const struct tree_node *shape_apply(struct compose *c, const struct shape *shape, const struct tree_node *node);

/* ---- merge.c ---- */

/* `over` on top of `base`, both in the long form. !reset and !override of `over` stay in the result, where they apply to a further base. base may be
 * NULL. */
const struct tree_node *shape_merge(struct tree *tree, const struct shape *shape, const struct tree_node *base, const struct tree_node *over);
const struct tree_node *without_tags(struct tree *tree, const struct tree_node *node); /* and without what is reset */
const struct tree_node *without_repeats(struct tree *tree, identity_fn *identity, const struct tree_node *list);

/* ---- short_forms.c and words.c ---- */

form_fn short_port, complete_port, short_volume, complete_volume, short_device, short_source, short_path, short_build, complete_build, short_extends,
    short_dependencies, short_hosts, short_ulimit, short_test, short_external, short_command;
identity_fn same_text, same_port, same_target, same_path, same_config, same_secret;

#endif
