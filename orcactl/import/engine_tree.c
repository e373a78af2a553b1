#include "orcactl/import/engine_tree.h"

#include <string.h>

#include "common/json.h"

const json_t *json_at(const json_t *object, const char *path) {
  while (object && *path) {
    char key[64] = "";
    size_t len = strcspn(path, ".");
    if (len >= sizeof key)
      return NULL;
    memcpy(key, path, len);
    object = json_object_get(object, key);
    path += len + (path[len] == '.');
  }
  return object;
}

const char *json_text_at(const json_t *object, const char *path) {
  const char *text = json_string_value(json_at(object, path));
  return text ? text : "";
}

static const char *copied(struct importer *im, const char *text) {
  return tree_copy(&im->tree, text, strlen(text));
}

const struct tree_node *tree_from_json(struct importer *im, const struct tree_node *at, const json_t *json) {
  struct tree_node *node = NULL;
  const char *key;
  json_t *value;
  size_t i;
  if (json_is_string(json) && *json_string_value(json))
    return tree_new_text(&im->tree, at, copied(im, json_string_value(json)));
  if (json_is_true(json))
    return tree_new_text(&im->tree, at, "true");
  if (json_is_integer(json) && json_integer_value(json))
    return tree_new_text(&im->tree, at, tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, json_integer_value(json)));
  if (json_is_array(json) && json_array_size(json)) {
    node = tree_new(&im->tree, TREE_LIST, at);
    json_array_foreach(json, i, value) {
      const struct tree_node *item = tree_from_json(im, at, value);
      tree_add(&im->tree, node, item ? item : json_is_string(value) ? tree_new_text(&im->tree, at, "") : NULL);
    }
  } else if (json_is_object(json) && json_object_size(json)) {
    node = tree_new(&im->tree, TREE_MAP, at);
    json_object_foreach((json_t *)(uintptr_t)json, key, value) {
      const struct tree_node *item = tree_from_json(im, at, value);
      tree_set(&im->tree, node, copied(im, key), item ? item : json_is_string(value) ? tree_new_text(&im->tree, at, "") : NULL);
    }
  }
  return node;
}

void take_json(struct importer *im, struct tree_node *to, const char *key, const json_t *from, const json_t *but, const char *path) {
  const json_t *value = json_at(from, path), *usual = but ? json_at(but, path) : NULL;
  if (value && !(usual && json_equal(value, usual)))
    tree_set(&im->tree, to, key, tree_from_json(im, to, value));
}

void take_nanoseconds(struct importer *im, struct tree_node *to, const char *key, const json_t *from, const char *path) {
  json_int_t ns = json_integer_value(json_at(from, path));
  if (ns >= 1000000)
    tree_set_text(&im->tree, to, key, tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT "ms", ns / 1000000));
}

void take_healthcheck(struct importer *im, struct tree_node *service, const json_t *check) {
  struct tree_node *to = tree_new(&im->tree, TREE_MAP, service);
  if (!json_array_size(json_at(check, "Test")))
    return;
  take_json(im, to, "test", check, NULL, "Test");
  take_json(im, to, "retries", check, NULL, "Retries");
  take_nanoseconds(im, to, "interval", check, "Interval");
  take_nanoseconds(im, to, "timeout", check, "Timeout");
  take_nanoseconds(im, to, "start_period", check, "StartPeriod");
  tree_set(&im->tree, service, "healthcheck", to);
}

void take_ulimits(struct importer *im, struct tree_node *service, const json_t *ulimits) {
  struct tree_node *to = tree_new(&im->tree, TREE_MAP, service);
  json_each(one, ulimits) {
    struct tree_node *limit = tree_new(&im->tree, TREE_MAP, service);
    tree_set_text(&im->tree, limit, "soft", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, json_int(one, "Soft")));
    tree_set_text(&im->tree, limit, "hard", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, json_int(one, "Hard")));
    tree_set(&im->tree, to, copied(im, json_text(one, "Name")), limit);
  }
  tree_set(&im->tree, service, "ulimits", to->count ? to : NULL);
}

void take_logging(struct importer *im, struct tree_node *service, const json_t *from, const char *driver, const char *options) {
  struct tree_node *to = tree_new(&im->tree, TREE_MAP, service);
  take_json(im, to, "driver", from, NULL, driver);
  take_json(im, to, "options", from, NULL, options);
  tree_set(&im->tree, service, "logging", to->count ? to : NULL);
}

void append_text(struct importer *im, struct tree_node *service, const char *key, const char *text) {
  const struct tree_node *before = tree_get(service, key);
  struct tree_node *list = before && before->type == TREE_LIST ? tree_clone(&im->tree, before) : tree_new(&im->tree, TREE_LIST, service);
  tree_add(&im->tree, list, tree_new_text(&im->tree, service, copied(im, text)));
  tree_set(&im->tree, service, key, list);
}

void take_environment(struct importer *im, struct tree_node *service, const json_t *env, const json_t *of_image) {
  struct tree_node *to = tree_new(&im->tree, TREE_MAP, service);
  json_each(one, env) {
    const char *text = json_string_value(one), *equals = text ? strchr(text, '=') : NULL;
    bool usual = false;
    json_each(other, of_image) usual |= json_equal(one, other);
    if (equals && !usual)
      tree_set_text(&im->tree, to, tree_copy(&im->tree, text, (size_t)(equals - text)), copied(im, equals + 1));
  }
  if (to && to->count)
    tree_set(&im->tree, service, "environment", to);
}

struct tree_node *new_root(struct importer *im, const char *file, struct tree_node **ret_services, struct tree_node **ret_volumes) {
  struct tree_file *from = tree_alloc(&im->tree, sizeof *from);
  struct tree_node *root = tree_new(&im->tree, TREE_MAP, NULL);
  *from = (struct tree_file){file, "."};
  root->file = from;
  *ret_services = tree_new(&im->tree, TREE_MAP, root);
  *ret_volumes = tree_new(&im->tree, TREE_MAP, root);
  tree_set(&im->tree, root, "services", *ret_services);
  tree_set(&im->tree, root, "volumes", *ret_volumes);
  return root;
}

const char *take_volume(struct importer *im, struct tree_node *volumes, const char *name, const char *target) {
  size_t len = strlen(im->there);
  const char *kept = name;
  if (strncmp(name, im->there, len) == 0 && name[len] == '_' && name[len + 1])
    kept = name + len + 1;
  if (strlen(name) == 64 && !name[strspn(name, "0123456789abcdef")]) /* Docker's name for one without a name */
    kept = import_name(&im->tree, target);
  struct tree_node *volume = tree_new(&im->tree, TREE_MAP, volumes);
  kept = copied(im, kept);
  tree_set_text(&im->tree, volume, "name", copied(im, name));
  tree_set(&im->tree, volumes, kept, volume);
  return kept;
}
