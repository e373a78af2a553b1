#include "common/spec/spec_reach.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/spec_table.h"
#include "common/spec/team_auth.h"
#include "proto/model.pb-c.h"

const char *spec_reach_text(enum spec_reach reach) {
  if (reach >= REACH_SECRET)
    return "credentials";
  if (reach >= REACH_URL)
    return "the network";
  if (reach >= REACH_NETWORK_BY_NAME)
    return "the host";
  return reach >= REACH_SERVICE ? "other projects" : NULL;
}

struct walk {
  void (*visit)(void *arg, const struct spec_value *value); /* one of the two */
  bool (*keep)(void *arg, const struct spec_value *value);
  void *arg;
  char path[160];
};

static bool walk_table(struct walk *w, const struct spec_table *table, ProtobufCMessage *msg);

static size_t *count_of(ProtobufCMessage *msg, const ProtobufCFieldDescriptor *fd) {
  return (size_t *)(void *)((char *)msg + fd->quantifier_offset);
}

/* Moves the field to an empty message, whose release frees it, whatever its type. */
static void clear_field(ProtobufCMessage *msg, const ProtobufCFieldDescriptor *fd) {
  ProtobufCMessage *bin = pb_new(msg->descriptor);
  const bool many = fd->label == PROTOBUF_C_LABEL_REPEATED;
  const size_t size = spec_field_size(fd);
  memcpy(spec_field(bin, fd), spec_field(msg, fd), size);
  memset(spec_field(msg, fd), 0, size);
  if (many) {
    *count_of(bin, fd) = *count_of(msg, fd);
    *count_of(msg, fd) = 0;
  } else if (fd->quantifier_offset) {
    memset((char *)msg + fd->quantifier_offset, 0, sizeof(protobuf_c_boolean));
  }
  pb_free(bin);
}

/* item: a string or a message; NULL for numbers and flags. Returns whether it stays. */
static bool walk_value(struct walk *w, const struct spec_key *key, const ProtobufCFieldDescriptor *fd, ProtobufCMessage *msg, void *item) {
  struct spec_value value = {.reaches = key->reaches, .level = key->level, .path = w->path, .key = key->name, .label = "", .text = "", .table = msg};
  if (key->reaches == REACH_AUTH_ADDRESS) {
    value.text = PB_STR(forward_auth_url((const void *)msg));
  } else if (fd->type == PROTOBUF_C_TYPE_STRING) {
    value.text = item;
  } else if (item && fd->descriptor == &model__pair__descriptor) {
    value.label = PB_STR(((const Model__Pair *)item)->key);
    value.text = PB_STR(((const Model__Pair *)item)->value);
  }
  if (w->visit)
    w->visit(w->arg, &value);
  else if (!w->keep(w->arg, &value))
    return false;
  return !key->table || !item || walk_table(w, key->table, item);
}

static void walk_list(struct walk *w, const struct spec_key *key, const ProtobufCFieldDescriptor *fd, ProtobufCMessage *msg) {
  const size_t mark = strlen(w->path), count = *count_of(msg, fd);
  void **list = *(void ***)spec_field(msg, fd);
  size_t kept = 0;
  for (size_t i = 0; i < count; i++) {
    if (key->kind == SPEC_MAP)
      snprintf(w->path + mark, sizeof w->path - mark, ".%s", PB_STR(((const Model__Pair *)list[i])->key));
    else
      snprintf(w->path + mark, sizeof w->path - mark, "[%zu]", i);
    const bool stays = walk_value(w, key, fd, msg, list[i]);
    if (!w->keep)
      continue;
    if (stays)
      list[kept++] = list[i];
    else if (fd->type == PROTOBUF_C_TYPE_STRING)
      free(list[i]);
    else
      pb_free(list[i]);
  }
  if (w->keep)
    *count_of(msg, fd) = kept;
}

/* Returns whether the key still has a value. */
static bool walk_key(struct walk *w, const struct spec_key *key, const ProtobufCFieldDescriptor *fd, ProtobufCMessage *msg) {
  const bool is_pointer = fd->type == PROTOBUF_C_TYPE_STRING || fd->type == PROTOBUF_C_TYPE_MESSAGE;
  const size_t mark = strlen(w->path);
  assert(key->reaches);
  snprintf(w->path + mark, sizeof w->path - mark, "%s%s", mark ? "." : "", key->name);
  if (fd->label == PROTOBUF_C_LABEL_REPEATED && is_pointer)
    walk_list(w, key, fd, msg);
  else if (!walk_value(w, key, fd, msg, is_pointer ? *(void **)spec_field(msg, fd) : NULL))
    clear_field(msg, fd);
  w->path[mark] = 0;
  return spec_field_present(msg, fd);
}

static bool is_declared(const struct spec_table *table, const char *field) {
  for (size_t i = 0; i < table->count; i++) {
    const char *its = table->keys[i].within ? table->keys[i].within : spec_key_field(&table->keys[i]);
    if (its && strcmp(its, field) == 0)
      return true;
  }
  return false;
}

/* Returns whether the table keeps the keys that it requires. */
static bool walk_table(struct walk *w, const struct spec_table *table, ProtobufCMessage *msg) {
  bool whole = true;
  assert(msg);
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    ProtobufCMessage *owner = key->within ? *spec_within(msg, key->within) : msg;
    const ProtobufCFieldDescriptor *fd = owner && !(key->flags & SPEC_SHORT) ? spec_key_descriptor(owner->descriptor, key) : NULL;
    if (fd && spec_field_present(owner, fd) && !walk_key(w, key, fd, owner) && key->flags & SPEC_REQUIRED)
      whole = false;
  }
  for (unsigned i = 0; w->keep && i < msg->descriptor->n_fields; i++)
    if (!is_declared(table, msg->descriptor->fields[i].name))
      clear_field(msg, &msg->descriptor->fields[i]);
  return whole;
}

void spec_walk(const Model__ServiceSpec *spec, void (*visit)(void *arg, const struct spec_value *value), void *arg) {
  walk_table(&(struct walk){.visit = visit, .arg = arg}, spec_table_of(spec), PB_BORROW(&spec->base));
}

Model__ServiceSpec *spec_filter(const Model__ServiceSpec *spec, bool (*keep)(void *arg, const struct spec_value *value), void *arg) {
  Model__ServiceSpec *copy = (Model__ServiceSpec *)(void *)pb_clone(&spec->base);
  walk_table(&(struct walk){.keep = keep, .arg = arg}, spec_table_of(spec), &copy->base);
  spec_options_tidy(&copy->options);
  for (size_t i = 0; i < copy->n_containers; i++)
    spec_options_tidy(&copy->containers[i]->options);
  return copy;
}
