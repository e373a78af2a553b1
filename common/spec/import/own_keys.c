/* x-orca: keys of service.toml in a Compose file. They go on top of what the mapping has made. */
#include <string.h>

#include "common/json.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/import/importer.h"
#include "common/spec/keys/spec_keys.h"

/* A path that begins with ./ is one of the project's folder. */
static bool names_file(const struct spec_key *key) {
  static const char keys[] = " source seed mounts module tls_cert tls_key maintenance_page error_pages client_ca ";
  size_t len = key ? strlen(key->name) : 0;
  const char *found = key ? strstr(keys, key->name) : NULL;
  return found && found[-1] == ' ' && found[len] == ' ';
}

/* YAML has no types for what a variable brings, and `8080` may be a text: the key decides. */
static json_t *scalar(struct mapping *m, const struct spec_key *key, const struct tree_node *node, const char *name) {
  bool wants_text = key && (key->kind == SPEC_STRING || key->kind == SPEC_CHOICE || key->kind == SPEC_DURATION ||
                            (key->kind == SPEC_STRINGS && !key->max) || (key->kind == SPEC_MAP && !key->read));
  struct tree_node unquoted = *node;
  enum scalar_kind kind;
  unquoted.plain |= node->uses != NULL;
  const char *text = compose_scalar(&m->im->tree, &unquoted, &kind);
  if (!wants_text && kind == SCALAR_BOOLEAN)
    return json_boolean(*text == 't');
  if (!wants_text && kind == SCALAR_INTEGER)
    return json_integer(strtoll(text, NULL, 10));
  if (!wants_text && kind == SCALAR_REAL)
    return json_real(strtod(text, NULL));
  if (names_file(key) && strncmp(node->text, "./", 2) == 0) {
    size_t len = strcspn(node->text, ":");
    const char *path = tree_take(&m->im->tree, path_join(node->file ? node->file->folder : ".", tree_copy(&m->im->tree, node->text, len)));
    return json_sprintf("%s%s", ship_path(m->im, path), node->text + len);
  }
  return key && key->flags & SPEC_SECRETS ? template_text(m, node, name, NULL) : json_string(node->text);
}

/* key: that the value is of; NULL: unknown, which the reader of specs then says. table: of a map's keys. */
static json_t *converted(struct mapping *m, const struct spec_key *key, const struct spec_table *table, const struct tree_node *node,
                         const char *name, const char *path) {
  if (node->file)
    json_object_set_new(m->places, path, json_pack("{s:s, s:i}", "file", node->file->name, "line", (int)node->line));
  if (node->type == TREE_NULL)
    return json_null();
  if (node->type == TREE_TEXT)
    return scalar(m, key, node, name);
  json_t *all = node->type == TREE_LIST ? json_array() : json_object();
  tree_each(e, node) {
    const struct spec_key *inner = e->key && table ? spec_find_key(table, e->key) : key;
    if (m->im->tree.too_large)
      break;
    if (e->key)
      json_object_set_new(all, e->key, converted(m, inner, inner && table ? inner->table : NULL, e->value, e->key, say(m, "%s.%s", path, e->key)));
    else
      json_array_append_new(all, converted(m, key, table, e->value, NULL, say(m, "%s[%zu]", path, json_array_size(all))));
  }
  return all;
}

/* Tables are merged, null removes a key, and everything else is replaced. Takes `value`. */
static void put_on_top(json_t *table, const char *key, json_t *value) {
  const char *inner;
  json_t *one;
  if (json_is_object(value) && json_is_object(json_object_get(table, key))) {
    json_object_foreach(value, inner, one) put_on_top(json_object_get(table, key), inner, json_incref(one));
    json_decref(value);
  } else if (json_is_null(value)) {
    json_object_del(table, key);
  } else {
    json_object_set_new(table, key, value);
  }
}

/* What the mapping has written and cannot stand beside a key. */
static void make_room(struct mapping *m, const struct tree_node *own) {
  static const char *const rivals[][2] = {
      {"domain", "domains"},           {"domains", "domain"},         {"image", "build"},      {"build", "image"},
      {"network", "networks"},         {"networks", "network"},       {"health", "readiness"}, {"health", "wait_for_ports"},
      {"readiness", "wait_for_ports"}, {"startup", "wait_for_ports"}, {"module", "image"}};
  const struct tree_node *readiness = tree_get(own, "readiness");
  for (size_t i = 0; i < sizeof rivals / sizeof *rivals; i++)
    if (tree_get(own, rivals[i][0]))
      json_object_del(m->out, rivals[i][1]);
  if (tree_get(readiness, "path") || tree_get(readiness, "tcp") || tree_get(readiness, "grpc"))
    json_object_del(json_object_get(m->out, "readiness"), "exec");
  if (tree_get(own, "image") || tree_get(tree_get(own, "build"), "repo"))
    json_object_del(m->im->out->builds, m->name);
}

/* A key in x-orca replaces the mapped key in either spelling. */
static void drop_other_spellings(const struct spec_table *table, json_t *mapped, const struct tree_node *own) {
  tree_each(e, own) {
    const struct spec_key *key = e->key ? spec_find_key(table, e->key) : NULL;
    if (key && key->table)
      drop_other_spellings(key->table, json_object_get(mapped, e->key), e->value);
    else if (key && key->preferred)
      json_object_del(mapped, spec_other_spelling(table, e->key));
  }
}

/* Later steps look for `extra_ports`. If both spellings are set, they stay, so that the reader reports it. */
static const char *mapped_name(const struct spec_key *key, const struct tree_node *own, const char *spelling) {
  return key && !key->unit_ms && !tree_get(own, key->name) ? key->name : spelling;
}

void map_own_keys(struct mapping *m) {
  const struct tree_node *own = take(m, m->service, "x-orca");
  if (own && own->type != TREE_MAP) {
    note_refused(m, own, "x-orca", "expected a map", "put service.toml keys under it, like `domain: app.example.com`");
    return;
  }
  make_room(m, own);
  drop_other_spellings(&spec_service_table, m->out, own);
  tree_each(e, own) {
    const struct spec_key *key = spec_find_key(&spec_service_table, e->key);
    const char *name = mapped_name(key, own, e->key);
    /* Lists that carry data are added to, so that a mount of orca's takes no volume away. */
    bool adds = e->value->type == TREE_LIST && json_object_get(m->out, e->key) && (strcmp(e->key, "volumes") == 0 || strcmp(e->key, "mounts") == 0);
    if (strcmp(e->key, "name") == 0 || strcmp(e->key, "project") == 0)
      note_refused(m, e->value, "x-orca", say(m, "the %s is determined by the Compose file", e->key), "change it there");
    else if (!adds)
      put_on_top(m->out, name, converted(m, key, key ? key->table : NULL, e->value, NULL, name));
    tree_each(item, adds && key ? e->value : NULL) {
      m->at = item->value;
      put_item(m, e->key, converted(m, key, key->table, item->value, NULL, "x-orca"));
    }
  }
}

json_t *own_volume_keys(struct mapping *m, const struct tree_node *keys) {
  if (keys->type == TREE_MAP)
    return converted(m, NULL, &spec_volume_table, keys, NULL, "x-orca");
  note_refused(m, keys, "x-orca", "expected a map", "put [[service.volumes]] keys under it");
  return json_object();
}
