#include "orcactl/import/orcastra.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/yaml/yaml_read.h"

/* ---- reading ---- */

/* NULL: it is not there, or err says what is wrong. */
static const struct tree_node *read_yaml(struct tree *tree, const struct file_source *source, const char *folder, const char *name, struct err *err) {
  const char *path = tree_printf(tree, "%s/%s", folder, name);
  *err = (struct err){0};
  const struct tree_node *root = file_source_kind(source, path) == FILE_KIND_REGULAR ? yaml_read_file(tree, source, path, err) : NULL;
  return root;
}

static void add_nodes(const struct tree_node *nodes, json_t *cluster) {
  json_t *all = json_array();
  for (size_t i = 0; nodes && nodes->type == TREE_MAP && i < nodes->count; i++) {
    const struct tree_node *labels = tree_get(nodes->entries[i].value, "labels");
    json_t *ours = json_object();
    for (size_t k = 0; labels && k < labels->count; k++) { /* a list of names, or names with values */
      const char *text = tree_text(labels->entries[k].value), *name = labels->type == TREE_MAP ? labels->entries[k].key : text;
      if (name && text)
        json_object_set_new(ours, name, json_string(labels->type == TREE_MAP ? text : "true"));
    }
    if (json_object_size(ours))
      json_array_append_new(all, json_pack("{s:s, s:O}", "name", nodes->entries[i].key, "labels", ours));
    json_decref(ours);
  }
  if (json_array_size(all))
    json_object_set(cluster, "node", all);
  json_decref(all);
}

static void add_rebalance(const struct tree_node *rules, json_t *cluster) {
  static const char *const keys[][3] = {
      {"cooldown_minutes", "cooldown", "m"}, {"sustained_high_minutes", "sustained", "m"}, {"memory_difference_gb", "memory_difference", "Gi"}};
  json_t *ours = json_pack("{s:b}", "enabled", 1);
  long n;
  for (size_t i = 0; i < 3; i++)
    if (compose_integer(tree_get_text(rules, keys[i][0]), 1, 100000, &n))
      json_object_set_new(ours, keys[i][1], json_sprintf("%ld%s", n, keys[i][2]));
  if (rules)
    json_object_set(cluster, "rebalance", ours);
  json_decref(ours);
}

static void add_anchors(struct tree *tree, const struct tree_node *anchors, json_t *to) {
  for (size_t i = 0; anchors && anchors->type == TREE_MAP && i < anchors->count; i++) {
    const struct tree_node *services = tree_get(anchors->entries[i].value, "services");
    for (size_t k = 0; services && services->type == TREE_LIST && k < services->count; k++) {
      const char *name = tree_text(services->entries[k].value);
      json_t *keys = name ? json_pack("{s:s}", "anchor", import_name(tree, anchors->entries[i].key)) : NULL;
      if (keys && tree_is_true(tree_get(anchors->entries[i].value, "restart_dependents")))
        json_object_set_new(keys, "restart_with_anchor", json_true());
      if (keys)
        json_object_set_new(to, import_name(tree, name), keys);
    }
  }
}

int orcastra_read(const struct file_source *source, const char *folder, struct orcastra *ret, struct err *err) {
  struct tree tree = {0};
  const char *const names[] = {"swarm.yml", "nodes.yml", "dependencies.yml", "rebalance_config.yml"};
  const struct tree_node *files[4] = {0};
  int rc = 0;
  *ret = (struct orcastra){json_object(), json_object()};
  for (size_t i = 0; i < 4 && rc == 0; i++)
    if (!(files[i] = read_yaml(&tree, source, folder, names[i], err)) && err->msg[0])
      rc = -1;
  if (rc == 0 && !files[0] && !files[1] && !files[2])
    rc = err_set(err, ERR_NOT_FOUND, "%s has no swarm.yml, nodes.yml or dependencies.yml: specify Orcastra's settings directory", folder);
  if (rc == 0) {
    const struct tree_node *nodes = tree_get(files[0] ? files[0] : files[1], "nodes");
    add_nodes(nodes ? nodes : files[1], ret->cluster);
    add_rebalance(tree_get(files[3], "default"), ret->cluster);
    add_anchors(&tree, files[2], ret->anchors);
    add_anchors(&tree, tree_get(files[0], "dependencies"), ret->anchors);
    if (tree.too_large)
      rc = err_set(err, ERR_MEMORY, "out of memory, or the files are too large");
  }
  tree_free(&tree);
  if (rc < 0)
    orcastra_free(ret);
  return rc;
}

void orcastra_free(struct orcastra *o) {
  json_decref(o->cluster);
  json_decref(o->anchors);
  *o = (struct orcastra){0};
}

/* ---- writing ---- */

static bool is_key(const char *line, const char *key) {
  size_t len = strlen(key);
  line += strspn(line, " \t");
  return strncmp(line, key, len) == 0 && strchr(" \t=", line[len]) && line[len];
}

int orcastra_add_anchor(const struct buf *text, unsigned line, const json_t *keys, struct buf *to, struct err *err) {
  const char *at = (const char *)text->data, *end = at + text->len, *place = NULL;
  unsigned number = 1;
  for (const char *next; at < end; at = next, number++) {
    const char *newline = memchr(at, '\n', (size_t)(end - at));
    next = newline ? newline + 1 : end;
    if (number < line)
      continue;
    if (number > line && *at == '[')
      break;
    if (is_key(at, "anchor"))
      return err_set(err, ERR_CONFLICT, "the service already has an anchor");
    if (!place && is_key(at, "name"))
      place = next;
  }
  if (!place)
    return err_set(err, ERR_NOT_FOUND, "the service's `name` must be on its own line");
  buf_add(to, text->data, (size_t)(place - (const char *)text->data));
  buf_printf(to, "%sanchor = \"%s\"\n%s", place[-1] == '\n' ? "" : "\n", json_text_or_null(keys, "anchor"),
             json_object_get(keys, "restart_with_anchor") ? "restart_with_anchor = true\nrestart_on_anchor_crash = true\n" : "");
  buf_add(to, place, (size_t)(end - place));
  return buf_failed(to) ? err_set(err, ERR_MEMORY, "out of memory") : 0;
}
