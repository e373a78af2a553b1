/* `volumes`, `configs` and `secrets`: named volumes, files that go along, paths of the host. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/importer.h"

struct volume {
  const struct tree_node *at;
  const char *source, *target; /* source "": it has no name */
  bool read_only;
};

static void read_text(struct tree *tree, const char *text, struct volume *v) {
  const char *colon = strchr(text, ':');
  if (!colon) {
    v->target = text;
    return;
  }
  size_t len = strcspn(colon + 1, ":");
  v->source = tree_copy(tree, text, (size_t)(colon - text));
  v->target = tree_copy(tree, colon + 1, len);
  for (const char *option = colon + 1 + len; *option; option += strcspn(option, ",")) {
    option++;
    v->read_only |= strncmp(option, "ro", 2) == 0 && strchr(",", option[2]);
  }
}

static void add_mount(const struct mapping *m, const char *source, const struct volume *v) {
  json_array_append_new(list(m, "mounts"), json_sprintf("%s:%s%s", source, v->target, v->read_only ? ":ro" : ""));
}

static void add_host_path(const struct mapping *m, const struct volume *v) {
  add_mount(m, v->source, v);
  policy_allow(m->im, "allow_host_paths", v->source);
  if (strncmp(v->source, "/etc/", 5) != 0)
    note(m, v->at, "volumes", tree_printf(&m->im->tree, "%s is a path of one host", v->source),
         "with several nodes, name that one: [service.placement] node; or copy the data into a named volume");
}

static const struct tree_node *options_of(const struct tree_node *volume) {
  const struct tree_node *options = tree_get(volume, "driver_opts");
  return options && options->type == TREE_MAP && options->count ? options : NULL;
}

static void add_named(const struct mapping *m, struct volume *v) {
  struct importer *im = m->im;
  const struct tree_node *volume = tree_get(tree_get(m->root, "volumes"), v->source), *options = options_of(volume);
  const char *driver = tree_get_text(volume, "driver"), *name = tree_get_text(volume, "name"), *device = tree_get_text(options, "device");
  const char *type = tree_get_text(options, "type"), *o = tree_get_text(options, "o");
  bool external = tree_get(volume, "external") && !(tree_text(tree_get(volume, "external")) && !tree_is_true(tree_get(volume, "external")));
  if (device && *device == '/' && ((type && strcmp(type, "none") == 0) || (o && strstr(o, "bind")))) {
    v->source = device;
    add_host_path(m, v);
    return;
  }
  if (!options && (!driver || strcmp(driver, "local") == 0)) {
    json_array_append_new(list(m, "volumes"), json_sprintf("%s:%s%s", v->source, v->target, v->read_only ? ":ro" : ""));
    const char *from = name ? name : external || !*im->there ? v->source : tree_printf(&im->tree, "%s_%s", im->there, v->source);
    volume_from(im, v->source, from);
    return;
  }
  json_t *one = json_pack("{s:s, s:s}", "source", v->source, "target", v->target), *to = json_object();
  if (v->read_only)
    json_object_set_new(one, "read_only", json_true());
  if (driver && strcmp(driver, "local") != 0)
    json_object_set_new(one, "driver", json_string(driver));
  if (type && (strncmp(type, "nfs", 3) == 0 || strcmp(type, "cifs") == 0))
    json_object_set_new(one, "shared", json_true());
  for (size_t i = 0; options && i < options->count; i++)
    if (tree_text(options->entries[i].value))
      json_object_set_new(to, options->entries[i].key, plain_text(m, options, "volumes", options->entries[i].value->text));
  if (json_object_size(to))
    json_object_set(one, "options", to);
  json_decref(to);
  json_array_append_new(list(m, "volumes"), one);
  const char *kind = driver && strcmp(driver, "local") != 0 ? driver : type && strncmp(type, "nfs", 3) == 0 ? "nfs" : type;
  if (kind && strcmp(kind, "tmpfs") != 0) {
    policy_allow(im, "allow_volume_drivers", "local");
    policy_allow(im, "allow_volume_drivers", kind);
  }
}

void volume_from(struct importer *im, const char *volume, const char *from) {
  json_each(one, im->out->volumes) if (strcmp(json_text_or_null(one, "volume"), volume) == 0) return;
  json_array_append_new(im->out->volumes, json_pack("{s:s, s:s}", "volume", volume, "from", from));
}

/* The path without ".", ".." and empty parts, so that it stays below any folder. */
static const char *without_dots(struct tree *tree, const char *path) {
  char *out = tree_alloc(tree, strlen(path) + 1);
  size_t used = 0;
  for (size_t len; out && *path; path += len + (path[len] == '/')) {
    len = strcspn(path, "/");
    if (len <= 2 && strspn(path, ".") == len)
      continue;
    if (used)
      out[used++] = '/';
    memcpy(out + used, path, len);
    used += len;
  }
  return used ? out : "files";
}

static bool is_free_for(const struct importer *im, const char *to, const char *kind, const char *what) {
  json_each(one, im->out->files) if (strcmp(json_text(one, "to"), to) == 0) return strcmp(json_text(one, kind), what) == 0;
  return true;
}

/* Where a file of the project goes in the infra directory: below the project's folder, and not where another file is, or one that the import writes.
 * kind and what: as for add_file(). */
static const char *infra_path(struct importer *im, const char *path, const char *kind, const char *what) {
  const char *below = without_dots(&im->tree, path), *to = tree_printf(&im->tree, "services/%s/%s", im->out->name, below);
  bool ours = strcmp(below, "service.toml") == 0 || strcmp(below, ".env") == 0;
  for (unsigned n = 2; !im->tree.failed && ((ours && n == 2) || !is_free_for(im, to, kind, what)); n++)
    to = tree_printf(&im->tree, "services/%s/files-%u/%s", im->out->name, n, below);
  return to;
}

static void add_file(struct importer *im, const char *to, const char *kind, const char *what) {
  json_each(one, im->out->files) if (strcmp(json_text_or_null(one, "to"), to) == 0) return;
  json_array_append_new(im->out->files, json_pack("{s:s, s:s}", "to", to, kind, what));
}

/* A folder of settings is sent along; one of data becomes a volume. */
static bool has_settings(const struct volume *v) {
  static const char *const parts[] = {"conf", "initdb", "/etc/", "provision", "templates", "html", "static", "scripts", "certs"};
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    if (strstr(v->target, parts[i]))
      return true;
  return v->read_only;
}

static void add_relative(const struct mapping *m, struct volume *v) {
  struct importer *im = m->im;
  const char *path = import_path(im, v->at->file ? v->at->file->folder : im->folder, v->source);
  enum import_kind kind = im->source->kind(im->source->arg, path);
  if (*path == '/' && *v->source == '~') {
    v->source = path;
    add_host_path(m, v);
  } else if (strcmp(path, im->folder) == 0) {
    note(m, v->at, "volumes", "the project's own folder was mounted, as for development", "it was left out: the program belongs into the image");
  } else if (kind == IMPORT_FILE || (kind == IMPORT_FOLDER && has_settings(v))) {
    const char *to = infra_path(im, v->source, "from", path);
    add_file(im, to, "from", path);
    if (!has_settings(v))
      note(m, v->at, "volumes", tree_printf(&im->tree, "%s is read-only in the container now", v->source),
           "a program that writes there needs a named volume");
    v->read_only = false; /* files of the infra directory always are */
    add_mount(m, to, v);
  } else if (kind == IMPORT_ABSENT && has_settings(v)) {
    const char *to = infra_path(im, v->source, "from", path);
    note(m, v->at, "volumes", tree_printf(&im->tree, "%s does not exist here, and was left out", v->source),
         tree_printf(&im->tree, "copy it to %s in the infra directory, and write mounts = [\"%s:%s\"]", to, to, v->target));
  } else {
    const char *name = import_name(&im->tree, v->source);
    json_array_append_new(list(m, "volumes"), json_sprintf("%s:%s%s", name, v->target, v->read_only ? ":ro" : ""));
    if (kind == IMPORT_FOLDER)
      volume_from(im, name, path);
    note(m, v->at, "volumes", tree_printf(&im->tree, "the folder %s is the named volume %s now", v->source, name),
         kind == IMPORT_FOLDER ? "copy its data, as said below" : "it begins empty");
  }
}

static void map_volume(const struct mapping *m, const struct tree_node *item) {
  struct volume v = {.at = item, .source = "", .target = ""};
  const char *type = tree_get_text(item, "type"), *source = tree_get_text(item, "source"), *target = tree_get_text(item, "target");
  if (tree_text(item)) {
    read_text(&m->im->tree, item->text, &v);
  } else {
    v.source = source ? source : "";
    v.target = target ? target : "";
    v.read_only = tree_is_true(tree_get(item, "read_only"));
  }
  if (type && strcmp(type, "volume") != 0 && strcmp(type, "bind") != 0)
    note(m, item, "volumes", tree_printf(&m->im->tree, "%s at %s: this type has no counterpart", type, v.target), "it was left out");
  else if (!*v.source)
    note(m, item, "volumes", tree_printf(&m->im->tree, "the volume at %s has no name, and was left out", v.target),
         "to keep data there, write volumes = [\"NAME:/PATH\"]");
  else if (*v.source == '/')
    add_host_path(m, &v);
  else if (*v.source == '.' || *v.source == '~' || (type && strcmp(type, "bind") == 0))
    add_relative(m, &v);
  else
    add_named(m, &v);
}

void map_volumes(const struct mapping *m) {
  const struct tree_node *volumes = tree_get(m->service, "volumes");
  for (size_t i = 0; volumes && volumes->type == TREE_LIST && i < volumes->count; i++)
    map_volume(m, volumes->entries[i].value);
}

/* ---- configs ---- */

/* In a file only ${secrets.X} has a meaning. */
static const char *file_text(struct tree *tree, const char *marked) {
  struct buf out = BUF_INIT((size_t)2 << 20);
  for (const char *p = marked; *p; p++) {
    size_t len = *p == MARK_SECRET || *p == MARK_ENV ? strcspn(p + 1, "\3") : 0;
    if (len)
      buf_printf(&out, "${secrets.%.*s}", (int)len, p + 1);
    else
      buf_add_byte(&out, (uint8_t)*p);
    p += len ? len + 1 : 0;
  }
  const char *copy = tree_copy(tree, buf_str(&out), out.len);
  buf_free(&out);
  return copy;
}

static void map_config(const struct mapping *m, const struct tree_node *item) {
  struct importer *im = m->im;
  const char *name = tree_text(item) ? item->text : tree_get_text(item, "source"), *target = tree_get_text(item, "target");
  const struct tree_node *config = name ? tree_get(tree_get(m->root, "configs"), name) : NULL;
  const char *file = tree_get_text(config, "file"), *content = tree_get_text(config, "content"), *variable = tree_get_text(config, "environment");
  if (variable)
    content = variables_value(im, variable);
  if (!name || (!file && !content)) {
    note(m, item, "configs", tree_printf(&im->tree, "the content of %s is not in the file", name ? name : "this"),
         "save it as a file of the infra directory, and write mounts = [\"FILE:/TARGET\"]");
    return;
  }
  const char *kind = file ? "from" : "content";
  const char *what = file ? import_path(im, config->file ? config->file->folder : im->folder, file) : file_text(&im->tree, content);
  const char *to = infra_path(im, file ? file : name, kind, what);
  bool template = content && strpbrk(content, "\1\2");
  add_file(im, to, kind, what);
  json_t *one =
      json_pack("{s:s, s:o}", "source", to, "target", target && *target == '/' ? json_string(target) : json_sprintf("/%s", target ? target : name));
  if (template)
    json_object_set_new(one, "template", json_true());
  json_array_append_new(list(m, "mounts"), one);
}

/* ---- secrets ---- */

static void map_secret(const struct mapping *m, const struct tree_node *item) {
  struct importer *im = m->im;
  const char *name = tree_text(item) ? item->text : tree_get_text(item, "source"), *target = tree_get_text(item, "target");
  const struct tree_node *secret = name ? tree_get(tree_get(m->root, "secrets"), name) : NULL;
  const char *file = tree_get_text(secret, "file"), *variable = tree_get_text(secret, "environment"), *value = NULL;
  struct buf text = BUF_INIT((size_t)64 << 10);
  struct err err;
  if (!name)
    return;
  if (target && *target == '/' && strncmp(target, "/run/secrets/", 13) != 0)
    note(m, item, "secrets", tree_printf(&im->tree, "the file %s is in /run/secrets now", target), "change the path that the program reads");
  const char *slash = target ? strrchr(target, '/') : NULL, *kept = slash ? slash + 1 : target ? target : name;
  if (variable)
    value = variables_value(im, variable);
  else if (file && im->source->read(im->source->arg, import_path(im, secret->file ? secret->file->folder : im->folder, file), &text, &err) == 0 &&
           !memchr(buf_str(&text), 0, text.len))
    value = buf_str(&text);
  const char *other = json_text_or_null(im->out->secrets, kept), *ours = secret_keep(im, m->name, kept, value);
  if (other && strcmp(ours, kept) != 0)
    note(m, item, "secrets", tree_printf(&im->tree, "another secret has the name %s, so this file is /run/secrets/%s now", kept, ours),
         "change the path that the program reads");
  json_array_append_new(list(m, "secret_files"), json_string(ours));
  buf_free(&text);
}

void map_files(const struct mapping *m) {
  const struct tree_node *configs = tree_get(m->service, "configs"), *secrets = tree_get(m->service, "secrets");
  for (size_t i = 0; configs && configs->type == TREE_LIST && i < configs->count; i++)
    map_config(m, configs->entries[i].value);
  for (size_t i = 0; secrets && secrets->type == TREE_LIST && i < secrets->count; i++)
    map_secret(m, secrets->entries[i].value);
}
