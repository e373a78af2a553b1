/* TOML: no input crashes the parser, and what it accepts prints as text that reads back as the same tree. Any key can be removed from the text. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/toml/toml_edit.h"
#include "tests/fuzz/fuzz.h"

static void note(void *arg, unsigned line, unsigned column, const char *message) {
  unsigned *count = arg;
  if (!line || !column || !*message)
    abort();
  ++*count;
}

/* Follows the tree to a value that depends on the input, then replaces and removes it. */
static void edit(struct toml_doc *doc, const uint8_t *data, size_t size) {
  const char *path[5] = {0};
  const struct toml_value *value = toml_root(doc);
  for (size_t depth = 0; depth <= size % 4; depth++) {
    if (value->type == TOML_TABLE && value->table.count) {
      const struct toml_entry *entry = &value->table.entries[size / 4 % value->table.count];
      path[depth] = entry->key;
      value = entry->value;
    } else if (value->type == TOML_ARRAY && value->array.count) {
      path[depth] = "0";
      value = value->array.items[0];
    } else {
      path[depth] = "new";
      break;
    }
  }

  struct buf text = BUF_INIT(64u << 20);
  struct err err;
  buf_add(&text, data, size);
  if (toml_edit_set(&text, path, toml_new_bool(doc, true), &err) < 0 && (text.len != size || memcmp(buf_str(&text), data, size) != 0))
    abort();
  if (toml_edit_set(&text, path, NULL, &err) < 0)
    abort();
  buf_free(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  unsigned count = 0;
  struct toml_doc *doc = toml_parse((const char *)data, size, note, &count);
  if (!doc)
    abort();
  if (toml_fault_count(doc) == 0) {
    struct buf text = BUF_INIT(64u << 20), first = BUF_INIT(64u << 20), second = BUF_INIT(64u << 20);
    if (toml_print(toml_root(doc), &text) < 0)
      abort();
    struct toml_doc *again = toml_parse(buf_str(&text), text.len, note, &count);
    if (!again || toml_fault_count(again))
      abort();
    /* printing moves plain keys before tables: from the second print on nothing moves */
    toml_print(toml_root(again), &first);
    if (first.len != text.len || memcmp(buf_str(&first), buf_str(&text), text.len) != 0)
      abort();
    toml_print_value(toml_root(again), &second);
    toml_free(again);
    buf_free(&text);
    buf_free(&first);
    buf_free(&second);
    if (size <= 4096) /* removing a table takes quadratic time */
      edit(doc, data, size);
  } else if (count == 0) {
    abort();
  }
  toml_free(doc);
  return 0;
}
