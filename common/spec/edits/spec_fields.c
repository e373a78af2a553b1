#include "common/spec/edits/spec_fields.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"

/* Returns the key that identifies the list's items, "" for a set of strings, or NULL if the list is a single field. */
static const char *identity_key(const char *field) {
  static const char *const lists[][2] = {{"domains", ""},       {"routes", ""},       {"aliases", ""},       {"depends_on", ""}, {"starts_after", ""},
                                         {"extra_ports", ""},   {"node_ports", ""},   {"secret_files", ""},  {"caps", ""},       {"devices", ""},
                                         {"volumes", "target"}, {"mounts", "target"}, {"containers", "name"}};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    if (strcmp(lists[i][0], field) == 0)
      return lists[i][1];
  return NULL;
}

/* Returns the members of a table, or the items of a list by identity, as a new object. It is empty for a single field. */
static json_t *children_of(const char *field, const json_t *value) {
  if (json_is_object(value))
    return allocated(json_copy(PB_BORROW(value)));

  json_t *children = allocated(json_object());
  const char *key = identity_key(field);
  if (!key)
    return children;

  json_each(item, value) {
    json_object_set(children, *key ? json_text(item, key) : json_as_text(item), item);
  }
  return children;
}

static char *child_name(const char *field, const char *key) {
  if (identity_key(field))
    return xasprintf("%s[%s]", field, key);
  return xasprintf("%s%s%s", field, *field ? "." : "", key);
}

/* A volume's seed_version is chosen by each deploy, so it is neither compared nor kept. Returns the item with that of `from`, which may be NULL. */
static json_t *with_seed_version(json_t *item, const json_t *from) {
  if (!json_object_get(item, "seed"))
    return json_incref(item);

  json_t *copy = allocated(json_copy(item));
  json_t *version = json_object_get(from, "seed_version");
  if (version)
    json_object_set(copy, "seed_version", version);
  else
    json_object_del(copy, "seed_version");
  return copy;
}

/* Owners and modes of a synced directory differ between checkouts, so only the executable bit is compared. */
static json_t *comparable_item(json_t *item) {
  json_t *copy = with_seed_version(item, NULL);
  if (!json_object_get(item, "seed") || !json_object_get(item, "seed_files"))
    return copy;

  json_t *files = allocated(json_deep_copy(json_object_get(item, "seed_files")));
  json_each(file, files) {
    json_object_del(file, "uid");
    json_object_del(file, "gid");
    if (json_object_get(file, "mode"))
      json_object_set_new(file, "mode", json_integer(json_int(file, "mode") & 0100 ? 0755 : 0644));
  }
  json_object_set_new(copy, "seed_files", files);
  return copy;
}

static void add_fields(json_t *fields, const char *field, const json_t *value) {
  AUTO_JSON json_t *children = children_of(field, value);
  if (!json_object_size(children)) {
    json_object_set(fields, field, PB_BORROW(value));
    return;
  }

  const char *key;
  json_t *child;
  json_object_foreach(children, key, child) {
    AUTO_FREE char *name = child_name(field, key);
    if (identity_key(field))
      json_object_set_new(fields, name, comparable_item(child));
    else
      add_fields(fields, name, child);
  }
}

json_t *spec_fields(const json_t *spec) {
  json_t *fields = allocated(json_object());
  if (!spec)
    return fields;

  add_fields(fields, "", spec);
  json_object_del(fields, "name");
  json_object_del(fields, "project");
  if (json_int(fields, "replicas") == 1) /* the default */
    json_object_del(fields, "replicas");

  json_t *image = json_object_get(spec, "image");
  if (image && json_object_get(spec, "build")) {
    if (!json_object_get(fields, "build.repo"))
      json_object_set(fields, SPEC_FIELD_BUILT_IMAGE, image);
    json_object_del(fields, "image");
  }
  return fields;
}

json_t *spec_fields_changed(const json_t *from, const json_t *to) {
  json_t *names = allocated(json_array());
  AUTO_JSON json_t *all = allocated(json_copy(PB_BORROW(from)));
  json_object_update(all, PB_BORROW(to));

  const char *name;
  json_t *value;
  json_object_foreach(all, name, value) {
    if (!json_equal(json_object_get(from, name), json_object_get(to, name)))
      json_array_append_new(names, json_string(name));
  }
  return names;
}

const char *spec_field_hash(const json_t *fields, const char *name, char hash[SPEC_FIELD_HASH_MAX]) {
  const json_t *value = json_object_get(fields, name);
  *hash = 0;
  if (!value)
    return hash;

  AUTO_FREE char *text = allocated(json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY));
  uint8_t digest[32];
  crypto_sha256(text, strlen(text), digest);
  crypto_hex(digest, SPEC_FIELD_HASH_MAX / 2, hash);
  return hash;
}

static json_t *values_of(json_t *object) {
  json_t *values = allocated(json_array());
  const char *key;
  json_t *value;
  json_object_foreach(object, key, value) {
    json_array_append(values, value);
  }
  return values;
}

/* Either value and the result may be NULL, which means absent. */
static json_t *merge(const char *field, json_t *ours, json_t *theirs, const json_t *taken) {
  AUTO_JSON json_t *our_children = children_of(field, ours);
  AUTO_JSON json_t *their_children = children_of(field, theirs);
  AUTO_JSON json_t *all = allocated(json_copy(our_children));
  json_object_update_missing(all, their_children);

  AUTO_JSON json_t *merged = allocated(json_object());
  const char *key;
  json_t *child;
  json_object_foreach(all, key, child) {
    AUTO_FREE char *name = child_name(field, key);
    json_t *our_child = json_object_get(our_children, key), *their_child = json_object_get(their_children, key);
    if (identity_key(field))
      child = with_seed_version(json_object_get(taken, name) ? their_child : our_child, our_child);
    else
      child = merge(name, our_child, their_child, taken);

    if (child)
      json_object_set_new(merged, key, child);
  }

  if (!json_object_size(merged)) {
    if (json_object_get(taken, field))
      return json_object_size(their_children) ? NULL : json_incref(theirs);
    return json_object_size(our_children) ? NULL : json_incref(ours);
  }

  /* The same items in a different order would be a new revision. */
  if (json_equal(merged, their_children))
    return json_incref(theirs);
  return identity_key(field) ? values_of(merged) : TAKE(merged);
}

json_t *spec_fields_merge(json_t *ours, json_t *theirs, const json_t *taken) {
  return merge("", ours, theirs, taken);
}
