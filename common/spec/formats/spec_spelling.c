#include "common/spec/formats/spec_spelling.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec_set.h"
#include "common/toml/toml_edit.h"

const char *spec_other_spelling(const struct spec_table *table, const char *spelling) {
  const struct spec_key *key = table ? spec_find_key(table, spelling) : NULL;
  if (!key || !key->preferred)
    return NULL;
  return strcmp(spelling, key->name) == 0 ? key->preferred : key->name;
}

const char *spec_unit_name(const struct spec_key *key) {
  if (key->unit_ms == SPEC_DAY_MS)
    return "days";
  return key->unit_ms == SPEC_SECOND_MS ? "seconds" : "milliseconds";
}

/* Fails for a count outside of the key's range, which the reader then reports. */
static bool print_duration(const struct spec_key *key, int64_t count, char text[32]) {
  if (count < key->min || count > key->max)
    return false;

  const struct spec_key duration = {.kind = SPEC_DURATION, .unit_ms = key->unit_ms};
  spec_print_bound(&duration, count * key->unit_ms, text);
  return true;
}

struct spec_key spec_preferred_key(const struct spec_key *key, char default_text[40]) {
  struct spec_key preferred = *key;
  if (!key->preferred)
    return preferred;

  preferred.name = key->preferred;
  preferred.field = spec_key_field(key);
  preferred.preferred = NULL;
  if (!key->unit_ms)
    return preferred;

  preferred.kind = SPEC_DURATION;
  preferred.min *= key->unit_ms;
  preferred.max *= key->unit_ms;
  if (!key->otherwise || *key->otherwise == '(')
    return preferred;

  char text[32];
  preferred.otherwise = NULL;
  if (default_text && print_duration(key, strtoll(key->otherwise, NULL, 10), text)) {
    snprintf(default_text, 40, "\"%s\"", text);
    preferred.otherwise = default_text;
  }
  return preferred;
}

json_t *spec_preferred_value(const struct spec_key *key, const json_t *value) {
  char text[32];
  if (key->unit_ms && json_is_integer(value) && print_duration(key, json_integer_value(value), text))
    return allocated(json_string(text));
  return json_incref(PB_BORROW(value));
}

static void prefer_entry(struct toml_doc *doc, const struct spec_key *key, struct toml_value *tree, struct toml_entry *entry) {
  if (!key->preferred || toml_get(tree, key->preferred))
    return;

  if (key->unit_ms) {
    char text[32];
    if (entry->value->type != TOML_INTEGER || !print_duration(key, entry->value->integer, text))
      return;
    entry->value = toml_new_string(doc, text, strlen(text));
  }
  toml_rename(tree, entry, key->preferred);
}

void spec_prefer_spellings(struct toml_doc *doc, const struct spec_table *table, struct toml_value *tree) {
  for (size_t i = 0; tree->type == TOML_ARRAY && i < tree->array.count; i++)
    spec_prefer_spellings(doc, table, tree->array.items[i]);

  for (size_t i = 0; tree->type == TOML_TABLE && i < tree->table.count; i++) {
    struct toml_entry *entry = &tree->table.entries[i];
    const struct spec_key *key = spec_find_key(table, entry->key);
    if (key && key->table)
      spec_prefer_spellings(doc, key->table, entry->value);
    else if (key)
      prefer_entry(doc, key, tree, entry);
  }
}

int spec_file_to_toml(const struct spec_table *file, const json_t *json, struct buf *to) {
  AUTO(toml_freep) struct toml_doc *doc = toml_doc_new();
  struct toml_value *tree = spec_tree_from_json(doc, json, 0);
  spec_prefer_spellings(doc, file, tree);
  return toml_print(tree, to);
}
