/* Checks values against their shapes, and gives each its one long form. */
#include <string.h>

#include "common/compose/shape.h"
#include "common/compose/values.h"
#include "common/nearest.h"

/* Both are repeated in many other texts. */
#define NAME_LEN_MAX 255
#define PATH_LEN_MAX 1024

struct place {
  const char *service; /* "" outside of one */
  const char *key;     /* "deploy.replicas" */
};

static const struct tree_node *apply(struct compose *c, const struct shape *shape, const struct tree_node *node, struct place place);

const struct shape *shape_find(const struct shape *keys, const char *key) {
  for (; keys->key; keys++)
    if (strcmp(keys->key, key) == 0)
      return keys;
  return NULL;
}

static const struct tree_node *refuse(struct compose *c, const struct tree_node *at, struct place place, const char *why) {
  return compose_refuse(c, at, "%.100s%s%.100s%s%s", place.service, *place.service && *place.key ? "." : "", place.key,
                        *place.service || *place.key ? ": " : "", why);
}

/* After a fault in a part: a null that stands for nothing, or NULL if the whole is refused. */
static const struct tree_node *left_out(struct compose *c, const struct tree_node *at, struct place place) {
  const char *why = strstr(c->err->msg, ": ");
  if (!c->input->lenient || !*place.key)
    return NULL;
  compose_note(c, at, place.service, place.key, true, why ? why + 2 : c->err->msg, "it was ignored");
  return tree_new(c->tree, TREE_NULL, at);
}

static struct tree_node *resolved(struct compose *c, const struct tree_node *text) {
  struct tree_node *copy = tree_new_like(c->tree, text);
  copy->text = compose_scalar(c->tree, text, NULL);
  copy->plain = false;
  return copy;
}

static const struct tree_node *apply_scalar(struct compose *c, enum shape_kind kind, const struct tree_node *node, struct place place) {
  int64_t integer;
  double real;
  if (node->type == TREE_MAP)
    return refuse(c, node, place, "expected a string: quote values that contain \": \" or are enclosed in { }");
  if (node->type == TREE_LIST)
    return refuse(c, node, place, "expected a single value, not a list");
  if (kind == SHAPE_TEXT)
    return node;
  if (kind == SHAPE_PATH) {
    const char *path = compose_path(c, node, node->text);
    return strlen(path) > PATH_LEN_MAX ? refuse(c, node, place, "this path is too long") : tree_new_text(c->tree, node, path);
  }
  if (!*node->text)
    return tree_new(c->tree, TREE_NULL, node);
  const char *text = (node = resolved(c, node))->text;
  if (kind == SHAPE_FLAG && tree_is_true(node))
    return tree_new_text(c->tree, node, "true");
  if (kind == SHAPE_FLAG &&
      (strcasecmp(text, "false") == 0 || strcasecmp(text, "no") == 0 || strcasecmp(text, "n") == 0 || strcasecmp(text, "off") == 0))
    return tree_new_text(c->tree, node, "false");
  if (kind == SHAPE_FLAG)
    return refuse(c, node, place, "expected true or false");
  if (kind == SHAPE_NUMBER)
    return compose_number(text, &real) ? node : refuse(c, node, place, "expected a number");
  if (kind == SHAPE_BYTES)
    return compose_bytes(text, &integer) ? node : refuse(c, node, place, "expected a size, like 512m or 2g");
  return compose_duration(text, &integer) ? node : refuse(c, node, place, "expected a duration with a unit, like 30s or 1m30s");
}

static const struct tree_node *apply_pairs(struct compose *c, const struct tree_node *node, struct place place) {
  struct tree_node *map = tree_new(c->tree, TREE_MAP, node);
  if (node->type == TREE_TEXT)
    return refuse(c, node, place, "expected lines like `NAME: value`, or like `- NAME=value`");
  tree_each(e, node) {
    const struct tree_node *value = e->value;
    if (value->tag == TREE_RESET || value->type == TREE_NULL) {
      if (e->key)
        tree_set(c->tree, map, e->key, value);
    } else if (value->type != TREE_TEXT) {
      refuse(c, value, place,
             e->key ? "expected a string: quote values that are enclosed in { } or [ ]" : "expected NAME=value: quote entries that contain \": \"");
      if (!left_out(c, value, place))
        return NULL;
    } else if (e->key) {
      tree_set(c->tree, map, e->key, resolved(c, value));
    } else if (*value->text) {
      size_t len = strcspn(value->text, "=");
      tree_set(c->tree, map, tree_copy(c->tree, value->text, len),
               value->text[len] ? text_part(c, value, len + 1, strlen(value->text) - len - 1) : tree_new(c->tree, TREE_NULL, value));
    }
  }
  return map;
}

static struct place below(struct compose *c, struct place place, const char *key) {
  place.key = *place.key ? tree_printf(c->tree, "%.100s.%.100s", place.key, key) : key;
  return place;
}

static const char *key_at(const void *keys, size_t i) {
  return ((const struct shape *)keys)[i].key;
}

static const struct tree_node *refuse_unknown(struct compose *c, const struct shape *keys, const struct tree_entry *e, struct place place) {
  const char *near = nearest_word(e->key, key_at, keys);
  if (near)
    return refuse(c, e->value, place, tree_printf(c->tree, "unknown Compose key: did you mean `%s`?", near));
  return refuse(c, e->value, place,
                keys == shape_of_service.inner ? "unknown Compose key: put orca keys under `x-orca`" : "unknown Compose key: check the indentation");
}

static const struct tree_node *apply_keys(struct compose *c, const struct shape *keys, const struct tree_node *node, struct place place) {
  struct tree_node *map = tree_new(c->tree, TREE_MAP, node);
  map->fixed_keys = true;
  if (node->type != TREE_MAP)
    return refuse(c, node, place, "expected a map");
  tree_each(e, node) {
    const struct shape *shape = shape_find(keys, e->key);
    const struct place inner = below(c, place, e->key);
    const struct tree_node *value = strncmp(e->key, "x-", 2) == 0 ? e->value
                                    : shape                       ? apply(c, shape, e->value, inner)
                                                                  : refuse_unknown(c, keys, e, inner);
    bool is_essential = keys == shape_of_project.inner && shape;
    if (!value && (is_essential || !(value = left_out(c, e->value, inner))))
      return NULL;
    if (value->type != TREE_NULL || value->tag != TREE_UNTAGGED || (shape && shape->replaced))
      tree_set(c->tree, map, e->key, value);
  }
  return map;
}

static const struct tree_node *apply_named(struct compose *c, const struct shape *inner, const struct tree_node *node, struct place place) {
  struct tree_node *map = tree_new(c->tree, TREE_MAP, node);
  bool of_services = inner == &shape_of_service;
  if (node->type == TREE_TEXT || (of_services && node->type != TREE_MAP))
    return refuse(c, node, place, of_services ? "expected a map with service names as keys" : "expected a list of names, or a map");
  tree_each(e, node) {
    const char *name = e->key ? e->key : tree_text(e->value);
    if (!name)
      return refuse(c, e->value, place, "expected a list of names, or a map");
    if (strlen(name) > NAME_LEN_MAX)
      return refuse(c, e->value, place, "this name is too long");
    const struct tree_node *value = e->key && (e->value->type != TREE_NULL || e->value->tag) ? e->value : tree_new(c->tree, TREE_MAP, e->value);
    if (!(value = apply(c, inner, value, of_services ? (struct place){name, ""} : below(c, place, name))))
      return NULL;
    tree_set(c->tree, map, name, value);
  }
  return map;
}

static const struct tree_node *apply_list(struct compose *c, const struct shape *shape, const struct tree_node *node, struct place place) {
  struct tree_node *list = tree_new(c->tree, TREE_LIST, node), *single = tree_new(c->tree, TREE_LIST, node);
  if (node->type == TREE_MAP)
    return refuse(c, node, place, "expected a list, with - before each item");
  tree_add(c->tree, single, node);
  tree_each(e, node->type == TREE_LIST ? node : single) {
    const struct tree_node *item = apply(c, shape->inner, e->value, place);
    if (!item && !(item = left_out(c, e->value, place)))
      return NULL;
    if (item->type != TREE_NULL && item->tag != TREE_RESET && (shape->keeps_empty || !tree_is(item, "")))
      tree_add(c->tree, list, item);
  }
  return shape->identity ? without_repeats(c->tree, shape->identity, list) : list;
}

static const struct tree_node *apply_kind(struct compose *c, const struct shape *shape, const struct tree_node *node, struct place place) {
  switch (shape->kind) {
  case SHAPE_ANY:
    return node;
  case SHAPE_PAIRS:
    return apply_pairs(c, node, place);
  case SHAPE_KEYS:
    return apply_keys(c, shape->inner, node, place);
  case SHAPE_NAMED:
    return apply_named(c, shape->inner, node, place);
  case SHAPE_LIST:
    return apply_list(c, shape, node, place);
  case SHAPE_TEXT:
  case SHAPE_PATH:
  case SHAPE_FLAG:
  case SHAPE_NUMBER:
  case SHAPE_BYTES:
  case SHAPE_DURATION:
    break;
  }
  return apply_scalar(c, shape->kind, node, place);
}

static const struct tree_node *apply(struct compose *c, const struct shape *shape, const struct tree_node *node, struct place place) {
  if (node->type == TREE_NULL || node->tag == TREE_RESET)
    return node;
  const struct tree_node *value = shape->before ? shape->before(c, node) : node;
  value = value ? apply_kind(c, shape, value, place) : NULL;
  value = value && shape->after ? shape->after(c, value) : value;
  if (!value || value->tag == node->tag)
    return value;
  struct tree_node *tagged = tree_new(c->tree, value->type, value);
  *tagged = *value;
  tagged->tag = node->tag;
  return tagged;
}

const struct tree_node *shape_apply(struct compose *c, const struct shape *shape, const struct tree_node *node) {
  return apply(c, shape, node, (struct place){"", ""});
}

const struct tree_node *compose_long_form(struct compose *c, const struct tree_node *project) {
  return shape_apply(c, &shape_of_project, project);
}
