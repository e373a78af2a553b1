/* Where a service's variables and labels come from beside its own keys: the environment, env_file and label_file. */
#include <string.h>

#include "common/compose/reader.h"

static const struct tree_node *inherit_pairs(struct compose *c, const struct tree_node *map, const char *key) {
  const struct tree_node *pairs = tree_get(map, key);
  if (!tree_count(pairs))
    return map;
  struct tree_node *filled = tree_new_like(c->tree, pairs);
  tree_each(e, pairs) {
    const struct tree_node *value = e->value->type == TREE_NULL ? compose_variable(c, e->value, e->key) : NULL;
    tree_set(c->tree, filled, e->key, value ? value : e->value);
  }
  return tree_with(c->tree, map, key, filled);
}

static const struct tree_node *inherit_service(struct compose *c, const struct tree_node *service) {
  const struct tree_node *build = tree_get(service, "build");
  service = inherit_pairs(c, service, "environment");
  return build ? tree_with(c->tree, service, "build", inherit_pairs(c, build, "args")) : service;
}

/* A secret or a config that names a variable gets its value as `content`. */
static const struct tree_node *inherit_content(struct compose *c, const struct tree_node *file) {
  const char *name = tree_get_text(file, "environment");
  return name && !tree_get(file, "content") ? tree_with(c->tree, file, "content", compose_variable(c, file, name)) : file;
}

const struct tree_node *environment_inherit(struct compose *c, const struct tree_node *project) {
  static const char *const sections[] = {"services", "secrets", "configs"};
  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++) {
    const struct tree_node *section = tree_get(project, sections[i]);
    struct tree_node *done = tree_new(c->tree, TREE_MAP, section);
    tree_each(e, section) tree_set(c->tree, done, e->key, i == 0 ? inherit_service(c, e->value) : inherit_content(c, e->value));
    project = tree_with(c->tree, project, sections[i], done);
  }
  return project;
}

/* item: of env_file or label_file. own: what the service says itself. */
static int read_one(struct compose *c, const char *service, const char *key, const struct tree_node *item, const struct tree_node *own,
                    struct tree_node *to) {
  const char *path = tree_text(item) ? item->text : tree_get_text(item, "path"), *format = tree_get_text(item, "format");
  struct file_facts facts = {0};
  if (!path || (format && strcmp(format, "raw") != 0)) {
    compose_refuse(c, item, "%s: `path` is required, and `format` must be raw or unset", key);
    return -1;
  }
  if (c->input->source->describe(c->input->source, path, &facts, c->err) < 0)
    return err_context(c->err, "%s:%u: %s", item->file->name, item->line, key);
  if (facts.kind != FILE_KIND_ABSENT)
    return dotenv_read(c, path, format != NULL, own, to);
  if (tree_is(tree_get(item, "required"), "false"))
    return 0;
  if (!c->input->lenient) {
    compose_refuse(c, item, "%s: %.200s does not exist: create it, or set `required: false` next to its `path`", key, compose_shown(c, path));
    return -1;
  }
  compose_note(c, item, service, key, true, tree_printf(c->tree, "%s does not exist, so its variables are missing", compose_shown(c, path)),
               "add them to service.toml, or import again on a machine that has the file");
  return 0;
}

static const struct tree_node *with_files(struct compose *c, const char *name, const struct tree_node *service, const char *files_key,
                                          const char *key) {
  const struct tree_node *files = tree_get(service, files_key), *own = tree_get(service, key);
  struct tree_node *all = tree_new(c->tree, TREE_MAP, own ? own : files);
  if (!files)
    return service;
  tree_each(e, files) if (read_one(c, name, files_key, e->value, strcmp(key, "labels") == 0 ? NULL : own, all) < 0) return NULL;
  tree_each(e, own) tree_set(c->tree, all, e->key, e->value);
  return tree_with(c->tree, tree_with(c->tree, service, files_key, NULL), key, all);
}

const struct tree_node *environment_read_files(struct compose *c, const char *name, const struct tree_node *service) {
  service = with_files(c, name, service, "env_file", "environment");
  return service ? with_files(c, name, service, "label_file", "labels") : NULL;
}
