/* `configs` and `secrets`, and where the files of a project lie in the infra directory. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

#define SECRET_MAX ((size_t)64 << 10)

/* The path without the .. at its beginning, so that it stays below any folder. */
static const char *inside(struct importer *im, const char *path) {
  const char *below = tree_take(&im->tree, path_join("/", path)) + 1;
  return *below ? below : "files";
}

/* Below the project's folder, and not where another file is, or one that an import writes. Takes `what`. */
static const char *ship(struct importer *im, const char *path, json_t *what) {
  const char *below = inside(im, path), *to = tree_printf(&im->tree, "services/%s/%s", im->out->name, below);
  bool is_own = strcmp(below, json_text(what, "from")) == 0;
  bool reserved = strcmp(below, "service.toml") == 0 || strcmp(below, ".env") == 0 ||
                  (!is_own && file_source_kind(im->compose.input->source, below) != FILE_KIND_ABSENT);
  for (unsigned n = 2; !im->tree.too_large; n++) {
    const json_t *there = json_object_get(im->out->files, to);
    if (!(reserved && n == 2) && (!there || json_equal(there, what)))
      break;
    to = tree_printf(&im->tree, "services/%s/files-%u/%s", im->out->name, n, below);
  }
  json_object_set_new(im->out->files, to, what);
  return to;
}

const char *ship_path(struct importer *im, const char *path) {
  return ship(im, path, json_pack("{s:s}", "from", path));
}

const char *ship_content(struct importer *im, const char *name, const char *content, bool executable) {
  return ship(im, name, json_pack("{s:s, s:i}", "content", content, "mode", executable ? 0755 : 0644));
}

void put_shipped(const struct mapping *m, const char *source, const char *target, bool template) {
  json_t *table = json_pack("{s:s, s:o}", "source", source, "target", literal_text(m, target));
  if (template)
    json_object_set_new(table, "template", json_true());
  put_item(m, "mounts",
           template || strchr(source, ':') || strchr(target, ':') ? json_incref(table) : json_sprintf("%s:%s", source, json_text(table, "target")));
  json_decref(table);
}

/* What an item of a service's `configs` or `secrets` names. */
static const struct tree_node *definition(struct mapping *m, const char *section, const struct tree_node *item, const char **ret_name) {
  *ret_name = take_text(m, item, "source");
  const struct tree_node *found = *ret_name ? take(m, tree_get(m->im->root, section), *ret_name) : NULL;
  take_all(m, found, "name environment external labels");
  m->at = item;
  return found;
}

/* Compose applies these only to what it writes itself; a file keeps those of the host. */
static bool map_owner_and_mode(struct mapping *m, const char *section, const struct tree_node *item, bool is_file) {
  long mode = 0444;
  const char *text = take_text(m, item, "mode");
  if (text && !compose_integer(text, 0, 07777, &mode))
    mode = 0444;
  mode = text && *text == '0' ? strtol(text, NULL, 8) : mode;
  bool owned = take_text(m, item, "uid") != NULL;
  if ((take_text(m, item, "gid") || owned || !(mode & 04)) && !is_file)
    note_changed(m, item, section, "every user in the container can read this file",
                 "restrict access to secrets with `secret_files_user` and `secret_files_mode`");
  m->at = item;
  return mode & 0100;
}

static void map_config(struct mapping *m, const struct tree_node *item) {
  const char *name, *target = take_text(m, item, "target");
  const struct tree_node *config = definition(m, "configs", item, &name), *content = take(m, config, "content");
  const char *file = take_text(m, config, "file");
  bool executable = map_owner_and_mode(m, "configs", item, file), template = false;
  if (!name || (!file && !content)) {
    note_refused(m, item, "configs", say(m, "the Compose file does not define the content of %s", name ? name : "this"), "set `file` or `content`");
    return;
  }
  target = tree_take(&m->im->tree, path_join("/", target ? target : name));
  if (file && file_source_kind(m->im->compose.input->source, file) == FILE_KIND_ABSENT) {
    note_refused(m, config, "configs", say(m, "%s cannot be read", compose_shown(&m->im->compose, file)), "move it into the project directory");
  } else if (file) {
    put_shipped(m, ship_path(m->im, file), target, false);
  } else {
    json_t *text = template_text(m, content, NULL, &template);
    put_shipped(m, ship_content(m->im, name, json_as_text(text), executable), target, template);
    json_decref(text);
  }
}

/* NULL: it is unknown here. */
static const char *secret_value(struct mapping *m, const struct tree_node *secret) {
  const struct file_source *source = m->im->compose.input->source;
  const char *content = tree_text(take(m, secret, "content")), *file = take_text(m, secret, "file");
  struct buf text = BUF_INIT(SECRET_MAX);
  struct err err;
  if (content || !file)
    return content;
  int rc = source->read(source, file, &text, &err);
  json_t *valid = rc == 0 && !memchr(buf_str(&text), 0, text.len) ? json_string(buf_str(&text)) : NULL;
  const char *value = tree_take_buf(&m->im->tree, &text);
  if (!valid && is_first_time(m->im, say(m, "secret %s", file)))
    note_changed(m, secret, "secrets", say(m, "%s, so the project secret is used instead", rc < 0 ? err.msg : say(m, "%s is not a text file", file)),
                 "set it with `orcactl secrets set`");
  json_decref(valid);
  return valid ? value : NULL;
}

const char *keep_secret_file(struct mapping *m, const struct tree_node *item, const char **ret_target) {
  const char *name, *target = take_text(m, item, "target");
  const struct tree_node *secret = definition(m, "secrets", item, &name);
  map_owner_and_mode(m, "secrets", item, tree_get(secret, "file"));
  if (!name)
    return NULL;
  *ret_target = target = target ? target : name;
  const char *slash = strrchr(target, '/'), *value = secret_value(m, secret);
  m->at = item;
  return secret_keep(m->im, m->name, value || !m->im->of_compose ? (slash ? slash + 1 : target) : name, value);
}

/* /run/secrets is one read-only mount, so either all secrets are in it under their own names, or each is a template of its own. */
static void map_secrets(struct mapping *m) {
  struct tree *tree = &m->im->tree;
  struct tree_node *files = tree_new(tree, TREE_MAP, NULL);
  bool all_usual = true;
  tree_each(e, take(m, m->service, "secrets")) {
    const char *target, *name = keep_secret_file(m, e->value, &target);
    if (!name)
      continue;
    target = tree_take(tree, path_join("/run/secrets", target));
    all_usual &= strcmp(target, say(m, "/run/secrets/%s", name)) == 0;
    tree_set(tree, files, target, tree_new_text(tree, e->value, name));
  }
  tree_each(e, files) {
    const char *name = (m->at = e->value)->text;
    if (all_usual)
      put_item(m, "secret_files", json_string(name));
    else
      put_shipped(m, ship_content(m->im, say(m, "secret-files/%s", name), say(m, "${secrets.%s}", name), false), e->key, true);
  }
  if (files->count && all_usual)
    put(m, "secret_files_mode", json_string("0444"));
}

void map_files(struct mapping *m) {
  tree_each(e, take(m, m->service, "configs")) map_config(m, e->value);
  map_secrets(m);
}
