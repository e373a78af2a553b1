/* Compose files to one tree: `include`, several files, `extends`, `env_file` and variables. */
#include <stdio.h>
#include <string.h>

#include "common/envfile/envfile.h"
#include "orcactl/import/importer.h"
#include "orcactl/import/merge.h"

#define LOADS_MAX 100u
#define EXTENDS_MAX 32u

static const char *folder_of(struct tree *tree, const char *path) {
  const char *slash = strrchr(path, '/');
  return slash == path ? "/" : slash ? tree_copy(tree, path, (size_t)(slash - path)) : ".";
}

const char *import_path(struct importer *im, const char *folder, const char *path) {
  const char *home = *path == '~' && (path[1] == '/' || !path[1]) ? im->source->variable(im->source->arg, "HOME") : NULL;
  if (home)
    return tree_printf(&im->tree, "%s%s", home, path + 1);
  while (strncmp(path, "./", 2) == 0)
    path += 2 + strspn(path + 2, "/");
  if (*path == '/' || strcmp(folder, ".") == 0)
    return *path ? path : ".";
  return !*path || strcmp(path, ".") == 0 ? folder : tree_printf(&im->tree, "%s%s%s", folder, strcmp(folder, "/") == 0 ? "" : "/", path);
}

/* folder: what the file's relative paths begin at; NULL: its own. */
static const struct tree_node *load(struct importer *im, const char *path, const char *folder) {
  struct tree_file *file = tree_alloc(&im->tree, sizeof *file);
  struct buf text = BUF_INIT(IMPORT_FILE_MAX);
  const struct tree_node *root = NULL;
  if (!file)
    return NULL;
  if (++im->loads > LOADS_MAX) {
    err_set(im->err, ERR_INVALID, "%s: more than %u files are read: do they include each other?", path, LOADS_MAX);
    return NULL;
  }
  file->name = path;
  file->folder = folder ? folder : folder_of(&im->tree, path);
  if (im->source->read(im->source->arg, path, &text, im->err) == 0)
    root = yaml_read(&im->tree, file, buf_str(&text), text.len, im->err);
  buf_free(&text);
  if (root && root->type != TREE_MAP) {
    err_set(im->err, ERR_INVALID, "%s:%u: want a map with `services`", path, root->line);
    root = NULL;
  }
  return root;
}

/* ---- include ---- */

static const struct tree_node *load_with_includes(struct importer *im, const char *path, const char *folder);

static const struct tree_node *include(struct importer *im, const struct tree_node *item, const struct tree_node *root) {
  const struct tree_node *paths = item->type == TREE_MAP ? tree_get(item, "path") : item;
  const char *one = tree_text(paths);
  for (size_t i = 0; i < (one ? 1 : paths ? paths->count : 0); i++) {
    const char *path = one ? one : tree_text(paths->entries[i].value);
    const struct tree_node *other = path ? load_with_includes(im, import_path(im, item->file->folder, path), NULL) : NULL;
    if (!path)
      err_set(im->err, ERR_INVALID, "%s:%u: `include` wants paths of Compose files", item->file->name, item->line);
    if (!other)
      return NULL;
    root = merge_maps(&im->tree, other, root);
  }
  return root;
}

static const struct tree_node *load_with_includes(struct importer *im, const char *path, const char *folder) {
  const struct tree_node *root = load(im, path, folder), *includes = tree_get(root, "include");
  for (size_t i = 0; root && includes && includes->type == TREE_LIST && i < includes->count; i++)
    root = include(im, includes->entries[i].value, root);
  return root;
}

/* ---- extends ---- */

static struct tree_node *without(struct tree *tree, const struct tree_node *map, const char *key) {
  struct tree_node *copy = tree_new(tree, TREE_MAP, map);
  for (size_t i = 0; map && i < map->count; i++)
    if (strcmp(map->entries[i].key, key) != 0)
      tree_set(tree, copy, map->entries[i].key, map->entries[i].value);
  return copy;
}

static const struct tree_node *extended(struct importer *im, const struct tree_node *root, const struct tree_node *service, unsigned depth) {
  const struct tree_node *extends = tree_get(service, "extends");
  const char *name = tree_text(extends) ? extends->text : tree_get_text(extends, "service"), *file = tree_get_text(extends, "file");
  if (!extends)
    return service;
  if (depth == EXTENDS_MAX) {
    err_set(im->err, ERR_INVALID, "%s:%u: `extends` leads in a circle", extends->file->name, extends->line);
    return NULL;
  }
  if (file && !(root = load(im, import_path(im, extends->file->folder, file), NULL)))
    return NULL;
  const struct tree_node *base = name ? tree_get(tree_get(root, "services"), name) : NULL;
  if (!base || base->type != TREE_MAP) {
    err_set(im->err, ERR_INVALID, "%s:%u: `extends` names a service that does not exist: %.100s", extends->file->name, extends->line,
            name ? name : "want `service: NAME`");
    return NULL;
  }
  base = extended(im, root, base, depth + 1);
  return base ? merge_maps(&im->tree, base, without(&im->tree, service, "extends")) : NULL;
}

static const struct tree_node *extend_all(struct importer *im, const struct tree_node *root) {
  const struct tree_node *services = tree_get(root, "services");
  struct tree_node *done = tree_new(&im->tree, TREE_MAP, services), *copy = without(&im->tree, root, "services");
  if (!services || services->type != TREE_MAP) {
    err_set(im->err, ERR_INVALID, "%s:%u: `services` is missing: is this a Compose file?", root->file->name, root->line);
    return NULL;
  }
  for (size_t i = 0; i < services->count; i++) {
    const struct tree_node *service = services->entries[i].value;
    if (service->type != TREE_MAP) {
      err_set(im->err, ERR_INVALID, "%s:%u: the service %.100s wants a map of its keys", service->file->name, service->line,
              services->entries[i].key);
      return NULL;
    }
    if (!(service = extended(im, root, service, 0)))
      return NULL;
    tree_set(&im->tree, done, services->entries[i].key, service);
  }
  tree_set(&im->tree, copy, "services", done);
  return copy;
}

/* ---- variables ---- */

static int add_variable(void *arg, const char *name, const char *value, size_t len, unsigned line, struct err *err) {
  (void)len;
  if (strpbrk(value, "\1\2\3"))
    return err_set(err, ERR_INVALID, "line %u: its value has control characters", line);
  return json_object_set_new(arg, name, json_string(value)) < 0 ? err_set(err, ERR_INVALID, "line %u: its value is not UTF-8", line) : 0;
}

static int read_variables(struct importer *im, const char *path, json_t *to) {
  struct buf text = BUF_INIT(IMPORT_FILE_MAX);
  int rc = im->source->read(im->source->arg, path, &text, im->err);
  if (rc == 0 && envfile_parse(buf_str(&text), text.len, add_variable, to, im->err) < 0)
    rc = err_context(im->err, "%s", path);
  buf_free(&text);
  return rc;
}

/* One file of env_file: its variables come before those of `environment`. */
static int add_env_file(struct importer *im, const char *service, const struct tree_node *item, struct tree_node *environment) {
  const struct tree_node *required = tree_get(item, "required");
  const char *path = tree_text(item) ? item->text : tree_get_text(item, "path"), *name;
  if (!path)
    return err_set(im->err, ERR_INVALID, "%s:%u: `env_file` wants a path", item->file->name, item->line);
  path = import_path(im, item->file->folder, path);
  json_t *values = json_object(), *value;
  if (im->source->kind(im->source->arg, path) == IMPORT_ABSENT) {
    if (!required || tree_is_true(required))
      import_note(im, item, service, "env_file", tree_printf(&im->tree, "%s does not exist, so its variables are missing", path),
                  "write them into [service.env], or import again where the file is");
    json_decref(values);
    return 0;
  }
  int rc = read_variables(im, path, values);
  json_object_foreach(values, name, value) {
    const char *text = json_string_value(value);
    tree_set(&im->tree, environment, tree_copy(&im->tree, name, strlen(name)),
             tree_new_text(&im->tree, item, tree_copy(&im->tree, text, strlen(text))));
  }
  json_decref(values);
  return rc;
}

static const struct tree_node *with_env_files(struct importer *im, const char *name, const struct tree_node *service) {
  const struct tree_node *files = tree_get(service, "env_file");
  struct tree_node *copy, *environment;
  if (!files || files->type == TREE_NULL)
    return service;
  copy = without(&im->tree, service, "env_file");
  environment = tree_new(&im->tree, TREE_MAP, files);
  bool several = files->type == TREE_LIST;
  for (size_t i = 0; i < (several ? files->count : 1); i++)
    if (add_env_file(im, name, several ? files->entries[i].value : files, environment) < 0)
      return NULL;
  const struct tree_node *own = as_map(&im->tree, tree_get(service, "environment"), '=');
  tree_set(&im->tree, copy, "environment", own && own->type == TREE_MAP ? merge_maps(&im->tree, environment, own) : environment);
  return copy;
}

static const struct tree_node *read_all_env_files(struct importer *im, const struct tree_node *root) {
  const struct tree_node *services = tree_get(root, "services");
  struct tree_node *done = tree_new(&im->tree, TREE_MAP, services), *copy = without(&im->tree, root, "services");
  for (size_t i = 0; services && i < services->count; i++) {
    const struct tree_node *service = with_env_files(im, services->entries[i].key, services->entries[i].value);
    if (!service)
      return NULL;
    tree_set(&im->tree, done, services->entries[i].key, service);
  }
  tree_set(&im->tree, copy, "services", done);
  return copy;
}

/* ---- all of it ---- */

static const char *project_name(struct importer *im, const struct tree_node *root) {
  const char *name = tree_get_text(root, "name"), *slash;
  if (!name || !*name || strchr(name, '$'))
    name = variables_value(im, "COMPOSE_PROJECT_NAME");
  if (name && *name)
    return name;
  const char *folder = im->folder;
  if (strcmp(folder, ".") == 0)
    folder = im->source->variable(im->source->arg, "PWD");
  slash = folder ? strrchr(folder, '/') : NULL;
  return slash && slash[1] ? slash + 1 : folder && *folder && *folder != '/' ? folder : "default";
}

static const struct tree_node *read_project(struct importer *im, const char *const *files, size_t count) {
  const struct tree_node *root = NULL;
  im->folder = folder_of(&im->tree, files[0]);
  for (size_t i = 0; i < count; i++) {
    const struct tree_node *next = load_with_includes(im, files[i], im->folder);
    if (!next)
      return NULL;
    root = merge_maps(&im->tree, root, next);
  }
  const char *dotenv = import_path(im, im->folder, ".env");
  if (im->source->kind(im->source->arg, dotenv) == IMPORT_FILE && read_variables(im, dotenv, im->dotenv) < 0)
    return NULL;
  importer_name(im, project_name(im, root));
  if (!root || !(root = extend_all(im, root)) || !(root = variables_fill(im, root)))
    return NULL;
  return read_all_env_files(im, root);
}

int import_compose(const struct import_source *source, const struct import_options *options, const char *const *files, size_t count,
                   struct import_project *ret, struct err *err) {
  struct importer im;
  importer_start(&im, source, options, ret, err);
  const struct tree_node *root = read_project(&im, files, count);
  return importer_end(&im, root ? map_services(&im, root) : -1);
}
