/* An environment's service.ENVIRONMENT.toml on top of service.toml. */
#include <string.h>

#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec_table.h"

const char *spec_layer_file(const struct spec_reader *r, unsigned *line) {
  if (!r->layer || *line < SPEC_LAYER_LINE)
    return r->file;
  *line -= SPEC_LAYER_LINE;
  return r->layer->file;
}

/* The parser limits the depth. */
static void mark(struct toml_value *value) {
  value->line += SPEC_LAYER_LINE;
  for (size_t i = 0; value->type == TOML_ARRAY && i < value->array.count; i++)
    mark(value->array.items[i]);
  for (size_t i = 0; value->type == TOML_TABLE && i < value->table.count; i++) {
    value->table.entries[i].line += SPEC_LAYER_LINE;
    mark(value->table.entries[i].value);
  }
}

static const struct spec_table *table_of(const struct spec_table *table, const char *name) {
  if (!table)
    return NULL;

  const char *same = spec_same_key(table, name);
  const struct spec_key *key = spec_find_key(table, same ? same : name);
  return key ? key->table : NULL;
}

/* An overlay replaces a key in either spelling. A file with both spellings keeps them, so that the reader reports it. */
static void adopt_spelling(const struct spec_table *table, struct toml_value *to, const struct toml_value *from, const char *key) {
  const char *other = spec_other_spelling(table, key);
  if (!other || toml_get(from, other) || toml_get(to, key))
    return;

  struct toml_entry *old = toml_find(to, other, strlen(other));
  if (old)
    toml_rename(to, old, key);
}

/* Tables are merged; everything else, arrays too, is replaced. */
static void merge_table(struct toml_doc *doc, const struct spec_table *table, struct toml_value *to, const struct toml_value *from) {
  for (size_t i = 0; i < from->table.count; i++) {
    const struct toml_entry *e = &from->table.entries[i];
    adopt_spelling(table, to, from, e->key);

    struct toml_entry *old = toml_find(to, e->key, e->key_len);
    if (old && old->value->type == TOML_TABLE && e->value->type == TOML_TABLE) {
      merge_table(doc, table_of(table, e->key), old->value, e->value);
      continue;
    }
    if (!old)
      old = toml_table_add(doc, to, e->key, e->key_len, e->value);
    old->value = e->value;
    old->line = e->line;
    old->column = e->column;
  }
}

static struct toml_value *named(const struct toml_value *list, const struct toml_value *like) {
  const struct toml_value *name = toml_get(like, "name");
  for (size_t i = 0; name && name->type == TOML_STRING && list && list->type == TOML_ARRAY && i < list->array.count; i++) {
    const struct toml_value *other = list->array.items[i]->type == TOML_TABLE ? toml_get(list->array.items[i], "name") : NULL;
    if (other && other->type == TOML_STRING && strcmp(other->string.data, name->string.data) == 0)
      return list->array.items[i];
  }
  return NULL;
}

void spec_layer_merge(struct spec_reader *r, struct toml_doc *doc, struct toml_doc *layer) {
  struct toml_value *root = toml_root(doc), *top = toml_root(layer);
  mark(top);
  for (size_t k = 0; k < top->table.count; k++) {
    const struct toml_entry *e = &top->table.entries[k];
    struct toml_entry *list = toml_find(root, e->key, e->key_len);
    if (!list) {
      list = toml_table_add(doc, root, e->key, e->key_len, e->value);
      list->line = e->line;
      list->column = e->column;
      continue;
    }
    if (e->value->type != TOML_ARRAY || list->value->type != TOML_ARRAY) {
      spec_fault(r, e->value, "expected an array of tables, as in the base file: use [[%s]]", e->key);
      continue;
    }
    for (size_t i = 0; i < e->value->array.count; i++) {
      struct toml_value *item = e->value->array.items[i], *base = item->type == TOML_TABLE ? named(list->value, item) : NULL;
      if (base)
        merge_table(doc, table_of(&spec_service_file, e->key), base, item);
      else
        toml_array_add(doc, list->value, item);
    }
  }
}
