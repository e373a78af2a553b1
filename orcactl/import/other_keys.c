#include "orcactl/import/other_keys.h"

#include <string.h>

bool is_listed(const char *key, const char *keys) {
  for (const char *word = keys; *word; word += *word == ' ') {
    size_t len = strcspn(word, " ");
    if (len == strlen(key) && memcmp(word, key, len) == 0)
      return true;
    word += len;
  }
  return false;
}

static bool is_empty(const struct tree_node *value) {
  return value->type == TREE_NULL || tree_is(value, "") || (value->type != TREE_TEXT && !value->count);
}

void note_other_keys(const struct other_keys *of, const char *path, const struct tree_node *map, const char *applied) {
  tree_each(e, map) {
    if (!e->key || is_listed(e->key, applied) || strncmp(e->key, "x-", 2) == 0 || is_empty(e->value))
      continue;
    const struct consequence *c = of->consequences;
    while (c->keys && !is_listed(e->key, c->keys))
      c++;
    compose_note(&of->im->compose, e->value, of->service, tree_printf(&of->im->tree, "%s%s", path, e->key), true,
                 c->keys ? c->meaning : "this key has no equivalent, so orca's default applies", c->keys ? c->advice : "omit it");
  }
}
