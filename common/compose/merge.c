/* How one description goes on top of another: for several files, `include` and `extends`. */
#include "common/compose/shape.h"

const struct tree_node *without_repeats(struct tree *tree, identity_fn *identity, const struct tree_node *list) {
  struct tree_node *known = tree_new(tree, TREE_MAP, list), *once = tree_new_like(tree, list);
  tree_each(e, list) tree_set(tree, known, identity(tree, e->value), e->value);
  tree_each(e, known) tree_add(tree, once, e->value);
  return once;
}

const struct tree_node *without_tags(struct tree *tree, const struct tree_node *node) {
  if (node->tag == TREE_UNTAGGED && !node->tags_below)
    return node;
  struct tree_node *copy = tree_new_like(tree, node);
  copy->tag = TREE_UNTAGGED;
  tree_each(e, node) {
    const struct tree_node *value = e->value->tag == TREE_RESET ? NULL : without_tags(tree, e->value);
    if (e->key)
      tree_set(tree, copy, e->key, value);
    else
      tree_add(tree, copy, value);
  }
  return copy;
}

static const struct shape *shape_of_entry(const struct shape *shape, const char *key) {
  static const struct shape any = {.kind = SHAPE_ANY}, pair = {.kind = SHAPE_TEXT, .replaced = true};
  const struct shape *found = shape->kind == SHAPE_KEYS    ? shape_find(shape->inner, key)
                              : shape->kind == SHAPE_NAMED ? shape->inner
                              : shape->kind == SHAPE_PAIRS ? &pair
                                                           : NULL;
  return found ? found : &any;
}

const struct tree_node *shape_merge(struct tree *tree, const struct shape *shape, const struct tree_node *base, const struct tree_node *over) {
  if (!base || over->tag != TREE_UNTAGGED || shape->replaced)
    return over;
  if (over->type == TREE_NULL)
    return base;
  if (base->type != over->type || over->type == TREE_TEXT)
    return over;
  struct tree_node *both = tree_new_like(tree, base);
  if (over->type == TREE_LIST) {
    tree_each(e, base) tree_add(tree, both, e->value);
    tree_each(e, over) tree_add(tree, both, e->value);
    return shape->identity ? without_repeats(tree, shape->identity, both) : both;
  }
  tree_each(e, base) tree_set(tree, both, e->key, e->value);
  tree_each(e, over) tree_set(tree, both, e->key, shape_merge(tree, shape_of_entry(shape, e->key), tree_get(base, e->key), e->value));
  return both;
}
