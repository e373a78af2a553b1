/* Compose files to one project: which files, their .env, `include` and `extends`. */
#include <limits.h>
#include <string.h>

#include "common/compose/shape.h"
#include "common/yaml/yaml_read.h"

#define DEPTH_MAX 32u /* of `include` and of `extends` */

/* Files that go on top of each other, with the variables in c->variables. */
struct model {
  const char *folder;        /* what their relative paths begin at */
  const struct model *outer; /* that includes it */
  const char *file;          /* that is being read */
  unsigned depth;
  struct tree_node *bases; /* {PATH: services} of the files that `extends` has named */
};

static const struct tree_node *load_model(struct compose *c, struct model *model, const struct tree_node *paths);

static const char *folder_of(struct compose *c, const char *path) {
  return tree_take(c->tree, path_join(path, ".."));
}

static bool is_file(const struct file_source *source, const char *path) {
  enum file_kind kind = file_source_kind(source, path);
  return kind != FILE_KIND_ABSENT && kind != FILE_KIND_FOLDER;
}

/* The documents of a file as they are written. at: what names the file; NULL: the user. */
static const struct tree_node *read_documents(struct compose *c, const struct tree_node *at, const char *path, const char *folder) {
  struct tree_file *file = tree_alloc(c->tree, sizeof *file);
  struct buf text = BUF_INIT(YAML_FILE_MAX);
  const struct tree_node *documents = NULL;
  *file = (struct tree_file){compose_shown(c, path), folder};
  if (compose_read_file(c, path, &text) == 0)
    documents = yaml_read_all(c->tree, file, buf_str(&text), text.len, c->err);
  else if (at && at->file)
    err_context(c->err, "%s:%u", at->file->name, at->line);
  buf_wipe(&text);
  tree_each(e, documents) if (e->value->type != TREE_MAP) return compose_refuse(c, e->value, "expected a map with `services`");
  return documents;
}

static const struct tree_node *long_form(struct compose *c, const struct tree_node *document) {
  document = variables_fill(c, document);
  if (document && (document->weight > TREE_WEIGHT_MAX || c->tree->too_large))
    return compose_refuse(c, document, COMPOSE_TOO_LARGE);
  return document ? shape_apply(c, &shape_of_project, document) : NULL;
}

static const struct tree_node *on_top(struct compose *c, const struct tree_node *base, const struct tree_node *over) {
  return without_tags(c->tree, shape_merge(c->tree, &shape_of_project, base, over));
}

/* ---- extends ---- */

static const struct tree_node *services_of_file(struct compose *c, struct model *model, const struct tree_node *path) {
  const struct tree_node *known = tree_get(model->bases, path->text), *project = NULL;
  const struct tree_node *documents = known ? NULL : read_documents(c, path, path->text, folder_of(c, path->text));
  if (!documents)
    return known;
  tree_each(e, documents) {
    const struct tree_node *next = long_form(c, e->value);
    if (!next)
      return NULL;
    project = shape_merge(c->tree, &shape_of_project, project ? without_tags(c->tree, project) : NULL, next);
  }
  known = tree_get(project, "services") ? tree_get(project, "services") : tree_new(c->tree, TREE_MAP, path);
  tree_set(c->tree, model->bases, path->text, known);
  return known;
}

static const struct tree_node *extended(struct compose *c, struct model *model, const struct tree_node *services, const struct tree_node *service,
                                        unsigned depth) {
  const struct tree_node *extends = tree_get(service, "extends"), *file = tree_get(extends, "file");
  const char *name = tree_get_text(extends, "service");
  if (!extends || extends->tag == TREE_RESET)
    return service;
  if (depth == DEPTH_MAX)
    return compose_refuse(c, extends, "circular `extends` reference");
  if (tree_text(file) && !(services = services_of_file(c, model, file)))
    return NULL;
  const struct tree_node *base = name ? tree_get(services, name) : NULL;
  if (!base || base->type != TREE_MAP)
    return compose_refuse(c, extends, "`extends` refers to a service that does not exist: %.100s", name ? name : "expected `service: NAME`");
  if (!(base = extended(c, model, services, base, depth + 1)))
    return NULL;
  if (c->tree->too_large)
    return compose_refuse(c, extends, COMPOSE_TOO_LARGE);
  return shape_merge(c->tree, &shape_of_service, without_tags(c->tree, base), tree_with(c->tree, service, "extends", NULL));
}

static const struct tree_node *extend_all(struct compose *c, struct model *model, const struct tree_node *project) {
  const struct tree_node *services = tree_get(project, "services");
  if (!tree_count(services))
    return project;
  struct tree_node *done = tree_new_like(c->tree, services);
  tree_each(e, services) {
    const struct tree_node *service = extended(c, model, services, e->value, 0);
    if (!service)
      return NULL;
    tree_set(c->tree, done, e->key, service);
    if (done->weight > TREE_WEIGHT_MAX)
      return compose_refuse(c, service, COMPOSE_TOO_LARGE);
  }
  return tree_with(c->tree, project, "services", done);
}

/* ---- variables ---- */

/* Adds the variables of the files, else of the folder's .env, to those that are known; these stay as they are. */
static int read_variables(struct compose *c, const struct tree_node *files, const char *folder) {
  struct tree_node *found = tree_new(c->tree, TREE_MAP, NULL);
  const char *dotenv = tree_take(c->tree, path_join(folder, ".env"));
  tree_each(e, files) if (strcmp(e->value->text, "/dev/null") != 0 && dotenv_read(c, e->value->text, false, NULL, found) < 0) return -1;
  if (!tree_count(files) && is_file(c->input->source, dotenv) && dotenv_read(c, dotenv, false, NULL, found) < 0)
    return -1;
  tree_each(e, c->variables) tree_set(c->tree, found, e->key, e->value);
  c->variables = found;
  return 0;
}

/* ---- include ---- */

static const struct tree_node *load_included(struct compose *c, const struct model *outer, const struct tree_node *item) {
  const struct tree_node *paths = tree_get(item, "path"), *variables = c->variables;
  if (!tree_count(paths))
    return compose_refuse(c, item, "`include` requires paths to Compose files");
  const char *first = paths->entries[0].value->text, *folder = tree_get_text(item, "project_directory");
  for (const struct model *m = outer; m; m = m->outer)
    if (strcmp(m->file, first) == 0 || outer->depth == DEPTH_MAX)
      return compose_refuse(c, item, "circular include of %.200s", compose_shown(c, first));
  struct model model = {.folder = folder ? folder : folder_of(c, first), .outer = outer, .depth = outer->depth + 1};
  const struct tree_node *project = read_variables(c, tree_get(item, "env_file"), model.folder) < 0 ? NULL : load_model(c, &model, paths);
  c->variables = variables;
  return project;
}

static const struct tree_node *include_all(struct compose *c, const struct model *model, const struct tree_node *project) {
  const struct tree_node *includes = tree_get(project, "include");
  project = tree_with(c->tree, project, "include", NULL);
  tree_each(e, includes) {
    const struct tree_node *included = load_included(c, model, e->value);
    if (!included)
      return NULL;
    project = shape_merge(c->tree, &shape_of_project, included, project);
    if (project->weight > TREE_WEIGHT_MAX || c->tree->too_large)
      return compose_refuse(c, e->value, COMPOSE_TOO_LARGE);
  }
  return project;
}

/* ---- files on top of each other ---- */

static const struct tree_node *with_build_contexts(struct compose *c, const struct tree_node *project, const char *folder) {
  const struct tree_node *services = tree_get(project, "services");
  struct tree_node *done = tree_new(c->tree, TREE_MAP, services);
  tree_each(e, services) {
    const struct tree_node *build = tree_get(e->value, "build");
    if (build && !tree_get(build, "context"))
      build = tree_with(c->tree, build, "context", tree_new_text(c->tree, build, folder));
    tree_set(c->tree, done, e->key, tree_with(c->tree, e->value, "build", build));
  }
  return tree_with(c->tree, project, "services", done);
}

static const struct tree_node *load_model(struct compose *c, struct model *model, const struct tree_node *paths) {
  const struct tree_node *project = NULL;
  model->bases = tree_new(c->tree, TREE_MAP, NULL);
  tree_each(path, paths) {
    const struct tree_node *documents = read_documents(c, path->value, model->file = path->value->text, model->folder);
    if (!documents)
      return NULL;
    tree_each(e, documents) {
      const struct tree_node *next = long_form(c, e->value);
      if (!next || !(next = include_all(c, model, next)) || !(next = extend_all(c, model, next)))
        return NULL;
      project = on_top(c, project, next);
      if (project->weight > TREE_WEIGHT_MAX || c->tree->too_large)
        return compose_refuse(c, e->value, COMPOSE_TOO_LARGE);
    }
  }
  return environment_inherit(c, with_build_contexts(c, project, model->folder));
}

/* ---- the project ---- */

static const char *first_file(const struct file_source *source, const char *const *names) {
  while (*names && !is_file(source, *names))
    names++;
  return *names;
}

const char *compose_default_file(const struct file_source *source) {
  return first_file(source, (const char *const[]){"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml", NULL});
}

static struct tree_node *list_of(struct compose *c, const char *const *texts) {
  struct tree_node *list = tree_new(c->tree, TREE_LIST, NULL);
  for (; texts && *texts; texts++)
    tree_add(c->tree, list, tree_new_text(c->tree, NULL, compose_path(c, NULL, *texts)));
  return list;
}

/* Adds compose.MIDDLE.yaml, in whichever spelling it is there. */
static bool add_layer(struct compose *c, struct tree_node *paths, const char *middle) {
  const char *names[5] = {0};
  for (size_t i = 0; i < 4; i++)
    names[i] = tree_printf(c->tree, "%scompose.%s.%s", i < 2 ? "" : "docker-", middle, i % 2 ? "yaml" : "yml");
  const char *found = first_file(c->input->source, names);
  tree_add(c->tree, paths, found ? tree_new_text(c->tree, NULL, found) : NULL);
  return found;
}

static const struct tree_node *find_files(struct compose *c) {
  struct tree_node *paths = list_of(c, c->input->files);
  const char *list = paths->count ? NULL : tree_text(compose_variable(c, NULL, "COMPOSE_FILE")), *found;
  const char *separator = tree_text(compose_variable(c, NULL, "COMPOSE_PATH_SEPARATOR"));
  separator = separator && *separator ? separator : ":";
  for (size_t len; list && *(list += strspn(list, separator)); list += len)
    tree_add(c->tree, paths, tree_new_text(c->tree, NULL, compose_path(c, NULL, tree_copy(c->tree, list, len = strcspn(list, separator)))));
  if (!paths->count && (found = compose_default_file(c->input->source))) {
    tree_add(c->tree, paths, tree_new_text(c->tree, NULL, found));
    add_layer(c, paths, "override");
  }
  if (!paths->count)
    return compose_refuse(c, NULL, "%s has no compose.yaml", compose_shown(c, "."));
  c->has_layer = c->input->layer && *c->input->layer && add_layer(c, paths, c->input->layer);
  return paths;
}

const char *compose_project_name(struct compose *c, const char *name) {
  char *plain = tree_alloc(c->tree, strlen(name) + 1);
  for (size_t len = 0; *name && len < NAME_MAX; name++) {
    char ch = *name >= 'A' && *name <= 'Z' ? (char)(*name - 'A' + 'a') : *name;
    if ((ch >= 'a' && ch <= 'z') || (ch >= '0' && ch <= '9') || (len && (ch == '-' || ch == '_')))
      plain[len++] = ch;
  }
  return plain;
}

/* Before the files are read in earnest, since they may use it as a variable. */
static int find_name(struct compose *c, const struct tree_node *paths) {
  const struct tree_node *written = NULL;
  const char *name = c->input->name ? c->input->name : tree_text(compose_variable(c, NULL, "COMPOSE_PROJECT_NAME"));
  for (size_t i = 0; !(name && *name) && i < paths->count; i++) {
    const struct tree_node *documents = read_documents(c, NULL, paths->entries[i].value->text, ".");
    if (!documents)
      return -1;
    tree_each(e, documents) if (tree_get_text(e->value, "name")) written = tree_get(e->value, "name");
  }
  if (written && !(name = tree_text(variables_fill(c, written))))
    return -1;
  c->name = compose_project_name(c, name ? name : "");
  if (!*c->name)
    c->name = compose_project_name(c, c->input->folder_name ? c->input->folder_name : "");
  if (!*c->name)
    c->name = "default";
  return 0;
}

/* Reads the variables and sets the project's name. Returns the paths of its files, or NULL. */
static const struct tree_node *find_project(struct compose *c) {
  c->unset = tree_new(c->tree, TREE_MAP, NULL);
  const struct tree_node *paths = read_variables(c, list_of(c, c->input->env_files), ".") < 0 ? NULL : find_files(c);
  return paths && find_name(c, paths) == 0 ? paths : NULL;
}

const char *compose_load_name(struct compose *c) {
  return find_project(c) ? c->name : NULL;
}

const struct tree_node *compose_load(struct compose *c) {
  struct model model = {.folder = "."};
  const struct tree_node *paths = find_project(c);
  const struct tree_node *project = paths ? load_model(c, &model, paths) : NULL;
  if (project && !tree_count(tree_get(project, "services")))
    return compose_refuse(c, project, "`services` is missing or empty: is this a Compose file?");
  return project ? references_check(c, project) : NULL;
}
