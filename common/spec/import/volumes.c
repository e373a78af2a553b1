/* `volumes` and `volumes_from`: named volumes, folders of the project, paths of the host. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/spec/volume_record.h"

#define BORROWED_DEPTH_MAX 8 /* of volumes_from */

struct mount {
  const struct tree_node *at;
  const char *owner; /* the service that has written it */
  const char *source, *target, *subpath;
  bool read_only, nocopy;
};

/* ---- folders of the project ---- */

static const char *parent_of(struct importer *im, const char *folder) {
  bool is_top = strcmp(folder, ".") == 0 || strcmp(folder + strspn(folder, "./"), "") == 0;
  return is_top || im->tree.too_large ? NULL : tree_take(&im->tree, path_join(folder, ".."));
}

/* The folder of the project that a named volume stands for, by `o: bind` and a relative `device`. NULL: none. */
static const char *bound_path(struct importer *im, const struct tree_node *volume) {
  const struct tree_node *options = tree_get(volume, "driver_opts"), *device = tree_get(options, "device");
  const char *o = tree_get_text(options, "o");
  return tree_text(device) && *device->text && o && strstr(o, "bind") ? compose_mount_path(&im->compose, device) : NULL;
}

static const char *folder_of_mount(struct importer *im, const struct tree_node *item) {
  const char *source = tree_get_text(item, "source"), *path = NULL;
  if (tree_is(tree_get(item, "type"), "folder"))
    path = tree_get(item, "content") ? NULL : source;
  else if (source && tree_is(tree_get(item, "type"), "volume"))
    path = bound_path(im, tree_get(tree_get(im->root, "volumes"), source));
  return path && *path != '/' && file_source_kind(im->compose.input->source, path) != FILE_KIND_REGULAR ? path : NULL;
}

void find_folders(struct importer *im) {
  tree_each(service, tree_get(im->root, "services")) tree_each(e, tree_get(service->value, "volumes")) {
    const char *folder = folder_of_mount(im, e->value);
    if (!folder)
      continue;
    tree_set(&im->tree, im->mounted, folder, e->value);
    for (; folder && !tree_is_true(tree_get(e->value, "read_only")) && !tree_get(im->written, folder); folder = parent_of(im, folder))
      tree_set(&im->tree, im->written, folder, e->value);
  }
}

/* The outermost mounted folder around this one in which something is written: all mounts in it must see the same files. NULL: nothing is written. */
static const char *volume_folder(struct importer *im, const char *folder) {
  const char *found = NULL;
  for (; folder; folder = parent_of(im, folder))
    if (tree_get(im->mounted, folder) && tree_get(im->written, folder))
      found = folder;
  return found;
}

static const char *volume_name(const struct mapping *m, const char *prefix, const char *path) {
  char name[VOLUME_NAME_MAX];
  volume_name_of_path(prefix, path, name);
  return say(m, "%s", name);
}

/* kind: what it is in the file. Takes `more`, which may be NULL: further keys of [[service.volumes]]. */
static void put_volume(const struct mapping *m, const struct mount *v, const char *name, const char *kind, json_t *more) {
  if (is_first_time(m->im, say(m, "%s is %s", name, kind)) && !is_first_time(m->im, say(m, "%s is taken", name)))
    note_refused(m, v->at, "volumes", say(m, "two different volumes would both be called %s", name), "rename the named volume or the service");
  json_t *table = json_pack("{s:s, s:o}", "source", name, "target", literal_text(m, v->target));
  if (v->subpath && *v->subpath)
    json_object_set_new(table, "subpath", literal_text(m, v->subpath));
  if (v->nocopy)
    json_object_set_new(table, "nocopy", json_true());
  if (more)
    json_object_update_new(table, more);
  bool is_short = json_object_size(table) == 2 && !strchr(name, ':') && !strchr(v->target, ':');
  if (v->read_only)
    json_object_set_new(table, "read_only", json_true());
  put_item(m, "volumes", is_short ? json_sprintf("%s:%s%s", name, json_text(table, "target"), v->read_only ? ":ro" : "") : json_incref(table));
  json_decref(table);
}

static bool looks_like_file(const char *path) {
  const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path, *dot = strrchr(name, '.');
  return dot && dot > name && strlen(dot) > 2;
}

static void add_folder(struct mapping *m, struct mount *v, enum file_kind kind) {
  const char *folder = volume_folder(m->im, v->source), *shown = compose_shown(&m->im->compose, v->source);
  if (kind == FILE_KIND_ABSENT && (!folder || looks_like_file(v->source)))
    note_changed(m, v->at, "volumes", say(m, "%s does not exist, so its volume starts empty, as in Compose", shown),
                 "create it first if it should have files");
  if (!folder && kind != FILE_KIND_ABSENT) {
    put_shipped(m, ship_path(m->im, v->source), v->target, false);
    return;
  }
  folder = folder ? folder : v->source;
  /* A deploy names an absent folder too: deleting one whose data has gone to the node must change nothing. A service.toml can't name one. */
  bool has_seed = !m->im->compose.input->lenient || file_source_kind(m->im->compose.input->source, folder) != FILE_KIND_ABSENT;
  v->subpath = path_below(folder, v->source);
  v->nocopy = !has_seed;
  put_volume(m, v, volume_name(m, "folder", folder), "a folder", has_seed ? json_pack("{s:s}", "seed", ship_path(m->im, folder)) : NULL);
}

static void add_project_path(struct mapping *m, struct mount *v) {
  const struct file_source *source = m->im->compose.input->source;
  const char *content = tree_text(take(m, v->at, "content"));
  struct file_facts facts = {0};
  struct err err;
  take_all(m, v->at, "mode is_directory isDirectory");
  m->at = v->at;
  if (!content && source->describe(source, v->source, &facts, &err) < 0) {
    note_refused(m, v->at, "volumes", err.msg, "or use a named volume");
  } else if (content || facts.kind == FILE_KIND_REGULAR) {
    put_shipped(m, content ? ship_content(m->im, v->source, content, strncmp(content, "#!", 2) == 0) : ship_path(m->im, v->source), v->target, false);
    if (!v->read_only && is_first_time(m->im, say(m, "single file %s", m->there)))
      note_changed(m, v->at, "volumes", say(m, "single files, such as %s, are read-only in the container", v->target),
                   "add :ro if the application only reads the file; otherwise, mount its parent directory");
  } else if (facts.kind == FILE_KIND_OTHER) {
    note_refused(m, v->at, "volumes", say(m, "%s is neither a file nor a directory", v->source), "use its absolute path on the nodes");
  } else {
    add_folder(m, v, facts.kind);
  }
}

/* ---- others ---- */

static bool is_device(const char *path) {
  static const char *const others[] = {"/dev/shm", "/dev/log", "/dev/mqueue", "/dev/hugepages", "/dev/pts", "/dev/disk", "/dev/serial"};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    if (path_below(others[i], path))
      return false;
  return strncmp(path, "/dev/", 5) == 0;
}

static void add_host_path(struct mapping *m, const struct mount *v) {
  if (tree_get(v->at, "content"))
    add_project_path(m, &(struct mount){.at = v->at, .source = v->source, .target = v->target, .read_only = v->read_only});
  else if (is_device(v->source) && strncmp(v->target, "/dev/", 5) == 0)
    put_item_once(m, "devices", json_sprintf("%s:%s%s", v->source, v->target, v->read_only ? ":r" : ""));
  else if (strchr(v->source, ':') || strchr(v->target, ':'))
    put_item(m, "mounts", json_pack("{s:s, s:o, s:b}", "source", v->source, "target", literal_text(m, v->target), "read_only", v->read_only));
  else
    put_item(m, "mounts", json_sprintf("%s:%s%s", v->source, v->target, v->read_only ? ":ro" : ""));
}

static json_t *driver_keys(struct mapping *m, const struct tree_node *volume) {
  const char *driver = take_text(m, volume, "driver");
  json_t *keys = json_object(), *options = json_object();
  tree_each(e, take(m, volume, "driver_opts")) {
    if (tree_text(e->value) && *e->value->text)
      json_object_set_new(options, e->key, plain_text(m, e->value, "driver_opts"));
  }
  if (driver && strcmp(driver, "local") != 0)
    json_object_set_new(keys, "driver", json_string(driver));
  if (strncmp(json_text(options, "type"), "nfs", 3) == 0 || strcmp(json_text(options, "type"), "cifs") == 0)
    json_object_set_new(keys, "shared", json_true());
  /* `type: none` and `o: bind` without a device are left over from a variable that is not set. */
  bool binds_nothing = strstr(json_text(options, "o"), "bind") && !json_object_get(options, "device");
  if (json_object_size(options) && !binds_nothing)
    json_object_set(keys, "options", options);
  json_decref(options);
  return keys;
}

static void add_named(struct mapping *m, struct mount *v) {
  struct importer *im = m->im;
  const struct tree_node *volume = take(m, tree_get(im->root, "volumes"), v->source);
  const char *name = take_text(m, volume, "name"), *path = bound_path(im, volume), *key = v->source;
  bool external = take_flag(m, volume, "external");
  json_t *keys = driver_keys(m, volume);
  m->at = v->at;
  if (path) {
    json_decref(keys);
    v->source = v->subpath && *path == '/' ? tree_take(&im->tree, path_join(path, v->subpath)) : path;
    if (v->subpath && *path != '/')
      note_refused(m, v->at, "volumes", "`subpath` is not supported for a volume backed by a project directory", "mount the subdirectory directly");
    if (*path == '/')
      add_host_path(m, v);
    else
      add_project_path(m, v);
    return;
  }
  name = name ? name : external || !*im->there ? key : say(m, "%s_%s", im->there, key);
  bool first = is_first_time(im, say(m, "volume %s", key));
  if (external && !im->compose.input->lenient && !json_object_size(keys)) {
    json_object_set_new(keys, "copy_from", json_string(name));
    if (first)
      note_changed(m, volume, "volumes", say(m, "%s becomes a project volume, initialized with a copy of Docker volume %s", key, name),
                   "stop the containers that use the original; the copy is not shared with other projects");
  } else if (first && !json_object_size(keys)) {
    json_array_append_new(im->out->volumes, json_pack("{s:s, s:s}", "volume", key, "from", name));
    if (external)
      note_changed(m, volume, "volumes", say(m, "%s becomes a project volume and starts empty", key), "set copy_from as described below");
  }
  if (tree_get(volume, "x-orca"))
    json_object_update_new(keys, own_volume_keys(m, tree_get(volume, "x-orca")));
  m->at = v->at;
  put_volume(m, v, volume || !strchr(key, '/') ? key : volume_name(m, "volume", key), "named",
             keys); /* Coolify takes any name that is not declared */
}

static void add_tmpfs(struct mapping *m, const struct mount *v) {
  const struct tree_node *options = take(m, v->at, "tmpfs");
  const char *text = v->read_only ? ",ro" : "";
  int64_t bytes;
  long mode;
  if (compose_bytes(take_text(m, options, "size"), &bytes) && bytes > 0)
    text = say(m, "%s,size=%lld", text, (long long)bytes);
  if (compose_integer(take_text(m, options, "mode"), 0, 07777, &mode))
    text = say(m, "%s,mode=%lo", text, mode);
  put_item(m, "tmpfs", literal_text(m, say(m, "%s%s%s", v->target, *text ? ":" : "", text + (*text != 0))));
}

static void map_mount(struct mapping *m, struct mount v) {
  const struct tree_node *volume = take(m, v.at, "volume"), *bind = take(m, v.at, "bind");
  const char *type = take_text(m, v.at, "type"), *propagation = tree_get_text(bind, "propagation");
  v.source = take_text(m, v.at, "source");
  v.target = take_text(m, v.at, "target");
  v.subpath = take_text(m, volume, "subpath");
  v.nocopy = take_flag(m, volume, "nocopy");
  v.read_only |= take_flag(m, v.at, "read_only");
  take_all(m, v.at, "consistency is_directory isDirectory");
  take_all(m, bind, propagation && strstr(propagation, "private") ? "create_host_path selinux propagation" : "create_host_path selinux");
  m->at = v.at;
  type = type ? type : "";
  if (!is_first_time(m->im, say(m, "target %s %s", m->there, v.target)))
    return;
  if (strcmp(type, "tmpfs") == 0) {
    add_tmpfs(m, &v);
  } else if (strcmp(type, "bind") == 0) {
    add_host_path(m, &v);
  } else if (strcmp(type, "folder") == 0 && v.source) {
    add_project_path(m, &v);
  } else if (strcmp(type, "volume") != 0) {
    note_refused(m, v.at, "volumes", say(m, "%s at %s: this mount type is not supported", type, v.target), "use a volume or a bind mount");
  } else if (v.source) {
    add_named(m, &v);
  } else {
    put_volume(m, &v, volume_name(m, import_name(&m->im->tree, v.owner), v.target + 1), "anonymous", NULL);
    if (json_int(m->out, "replicas") > 1)
      note_changed(m, v.at, "volumes", say(m, "all instances share the volume at %s", v.target), "use `tmpfs` for per-instance scratch space");
  }
}

static void map_mounts_of(struct mapping *m, const char *owner, bool read_only, unsigned depth) {
  const struct tree_node *service = tree_get(tree_get(m->im->root, "services"), owner);
  if (!is_first_time(m->im, say(m, "volumes %s %s", m->there, owner)))
    return;
  tree_each(e, take(m, service, "volumes")) if (!m->im->tree.too_large)
      map_mount(m, (struct mount){.at = e->value, .owner = owner, .read_only = read_only});
  tree_each(e, take(m, service, "volumes_from")) {
    const char *text = e->value->text + (strncmp(e->value->text, "service:", 8) == 0 ? 8 : 0);
    const char *other = tree_copy(&m->im->tree, text, strcspn(text, ":"));
    if (depth == BORROWED_DEPTH_MAX || !tree_get(tree_get(m->im->root, "services"), other)) {
      note_refused(m, e->value, "volumes_from", "this service is not in the project", "list its volumes explicitly");
      continue;
    }
    map_mounts_of(m, other, read_only || strcmp(text + strlen(other), ":ro") == 0, depth + 1);
    if (!tree_count(tree_get(tree_get(tree_get(m->im->root, "services"), other), "volumes")))
      note_left_out(m, e->value, "volumes_from", say(m, "volumes declared only in the image of %s are not shared", other),
                    "list them in that service's `volumes`");
  }
}

void map_volumes(struct mapping *m) {
  map_mounts_of(m, m->there, false, 0);
}
