/* From messages to trees, by the table; and a tree's text. */
#include "common/spec/spec_set.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/rules/spec_inherit.h"

static uint64_t number_of(const ProtobufCMessage *msg, const ProtobufCFieldDescriptor *fd) {
  const void *at = spec_field(msg, fd);
  switch (fd->type) {
  case PROTOBUF_C_TYPE_UINT64:
    return *(const uint64_t *)at;
  case PROTOBUF_C_TYPE_BOOL:
    return *(const protobuf_c_boolean *)at != 0;
  case PROTOBUF_C_TYPE_ENUM:
  case PROTOBUF_C_TYPE_SINT32:
    return (uint64_t) * (const int *)at;
  default:
    return *(const uint32_t *)at;
  }
}

static struct toml_value *text_value(struct toml_doc *doc, const char *text) {
  return toml_new_string(doc, text, strlen(text));
}

static struct toml_value *write_choice(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg,
                                       const ProtobufCFieldDescriptor *fd) {
  if (fd->type == PROTOBUF_C_TYPE_STRING)
    return text_value(doc, *(char **)spec_field(msg, fd));
  int v = (int)number_of(msg, fd);
  for (const struct spec_choice *c = key->choices; c->text; c++)
    if (c->value == v && !c->alias && !c->later)
      return text_value(doc, c->text);
  return NULL; /* a value that only a newer version knows */
}

static struct toml_value *write_strings(struct toml_doc *doc, char *const *list, size_t count) {
  struct toml_value *array = toml_new(doc, TOML_ARRAY);
  for (size_t i = 0; i < count; i++)
    toml_array_add(doc, array, text_value(doc, list[i]));
  return array;
}

static struct toml_value *write_map(struct toml_doc *doc, Model__Pair *const *pairs, size_t count) {
  struct toml_value *table = toml_new(doc, TOML_TABLE);
  for (size_t i = 0; i < count; i++) {
    const char *key = PB_STR(pairs[i]->key);
    if (!toml_get(table, key))
      toml_table_add(doc, table, key, strlen(key), text_value(doc, PB_STR(pairs[i]->value)));
  }
  return table;
}

static struct toml_value *write_tables(struct toml_doc *doc, const struct spec_key *key, ProtobufCMessage *const *list, size_t count) {
  struct toml_value *array = toml_new(doc, TOML_ARRAY);
  for (size_t i = 0; i < count; i++)
    toml_array_add(doc, array, spec_write_table(doc, key->table, list[i]));
  return array;
}

static struct toml_value *write_key(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  char text[32];
  if (key->within) {
    const ProtobufCMessage *inner = *spec_within(msg, key->within);
    struct spec_key plain = *key;
    plain.within = NULL;
    return inner ? write_key(doc, &plain, inner) : NULL;
  }
  if (key->write)
    return key->write(doc, key, msg);
  if (!spec_key_field(key)) {
    struct toml_value *table = key->kind == SPEC_TABLE && key->table->desc ? spec_write_table(doc, key->table, msg) : NULL;
    return table && table->table.count ? table : NULL;
  }
  const ProtobufCFieldDescriptor *fd = spec_key_descriptor(msg->descriptor, key);
  if (!spec_field_present(msg, fd))
    return NULL;
  const void *at = spec_field(msg, fd);
  size_t count = fd->label == PROTOBUF_C_LABEL_REPEATED ? *(const size_t *)((const char *)msg + fd->quantifier_offset) : 0;
  switch (key->kind) {
  case SPEC_STRING:
    return text_value(doc, *(char *const *)at);
  case SPEC_INTEGER:
    return toml_new_integer(doc, (int64_t)number_of(msg, fd));
  case SPEC_CPU:
    return toml_new_float(doc, (double)number_of(msg, fd) / 1000);
  case SPEC_BOOL:
    return toml_new_bool(doc, number_of(msg, fd) != 0);
  case SPEC_DURATION:
    spec_print_duration(number_of(msg, fd), text);
    return text_value(doc, text);
  case SPEC_SIZE:
    spec_print_size(number_of(msg, fd), text);
    return text_value(doc, text);
  case SPEC_CHOICE:
    return write_choice(doc, key, msg, fd);
  case SPEC_STRINGS:
    return write_strings(doc, *(char **const *)at, count);
  case SPEC_MAP:
    return write_map(doc, *(Model__Pair * *const *)at, count);
  case SPEC_TABLE:
    return spec_write_table(doc, key->table, *(ProtobufCMessage *const *)at);
  case SPEC_TABLES:
    return write_tables(doc, key, *(ProtobufCMessage * *const *)at, count);
  }
  return NULL;
}

struct toml_value *spec_write_table(struct toml_doc *doc, const struct spec_table *table, const ProtobufCMessage *msg) {
  struct toml_value *tree = toml_new(doc, TOML_TABLE);
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    if (key->flags & (SPEC_SHORT | spec_without(table)))
      continue;
    struct toml_value *v = write_key(doc, key, msg);
    if (v)
      toml_table_add(doc, tree, key->name, strlen(key->name), v);
  }
  if (table == &spec_cluster_file)
    spec_write_empty_sections(doc, tree, (const Model__ClusterSpec *)msg);
  return tree;
}

int spec_service_to_toml(const Model__ServiceSpec *spec, struct buf *to) {
  struct toml_doc *doc = toml_doc_new();
  struct toml_value *array = toml_new(doc, TOML_ARRAY);
  const char *kind = spec->job ? "job" : "service";
  const Model__ServiceSpec declared = spec_declared(spec);
  toml_array_add(doc, array, spec_write_table(doc, spec_table_of(spec), &declared.base));
  toml_table_add(doc, toml_root(doc), kind, strlen(kind), array);
  spec_prefer_spellings(doc, &spec_service_file, toml_root(doc));
  int rc = toml_print(toml_root(doc), to);
  toml_free(doc);
  return rc;
}

int spec_cluster_to_toml(const Model__ClusterSpec *cluster, struct buf *to) {
  struct toml_doc *doc = toml_doc_new();
  struct toml_value *tree = spec_write_table(doc, &spec_cluster_file, &cluster->base);
  spec_prefer_spellings(doc, &spec_cluster_file, tree);
  int rc = toml_print(tree, to);
  toml_free(doc);
  return rc;
}
