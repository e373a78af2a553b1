#include "common/spec/edits/spec_patch.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec_set.h"
#include "common/toml/toml_edit.h"

#define INDEX_MAX 24

static void strip_shipped_files(json_t *container) {
  json_each(mount, json_object_get(container, "mounts")) {
    json_object_del(mount, "files");
    json_object_del(mount, "template_secrets");
  }
  json_each(volume, json_object_get(container, "volumes")) {
    json_object_del(volume, "seed_files");
    json_object_del(volume, "seed_version");
  }
}

json_t *spec_as_written(const json_t *spec) {
  json_t *written = allocated(json_deep_copy(spec));
  strip_shipped_files(written);
  json_each(sidecar, json_object_get(written, "containers")) {
    strip_shipped_files(sidecar);
  }

  if (json_object_get(written, "build"))
    json_object_del(written, "image");
  if (json_int(written, "replicas") == 1)
    json_object_del(written, "replicas");
  return written;
}

struct editor {
  struct buf *text;
  const char *path[TOML_DEPTH + 1];
  size_t depth;
  bool protects_variables, adds_preferred;
  struct err *err;
};

/* One value in three forms. Each may be NULL. */
struct difference {
  const json_t *written; /* as spelled in the file */
  const json_t *before, *after;
  const struct spec_table *table; /* of its keys, or of its items' keys */
};

static bool is_same(const json_t *a, const json_t *b) {
  return a == b || json_equal(a, b);
}

static bool uses_variable(const json_t *written) {
  AUTO_FREE char *text = written ? json_dumps(written, JSON_ENCODE_ANY) : NULL;
  return text && strstr(text, "${env.");
}

static int check_replaceable(const struct editor *editor, const char *key, const json_t *written) {
  if (editor->protects_variables && uses_variable(written))
    return err_set(editor->err, ERR_CONFLICT, "`%s` uses ${env.X} and has a different value in the cluster: set the variable, or edit the file", key);
  return 0;
}

static int set_value(struct editor *editor, const char *key, const json_t *value, const struct spec_table *table) {
  assert(editor->depth < TOML_DEPTH);
  editor->path[editor->depth] = key;
  editor->path[editor->depth + 1] = NULL;

  AUTO(toml_freep) struct toml_doc *doc = toml_doc_new();
  struct toml_value *tree = value ? spec_tree_from_json(doc, value, 0) : NULL;
  if (tree && table && editor->adds_preferred)
    spec_prefer_spellings(doc, table, tree);
  return toml_edit_set(editor->text, editor->path, tree, editor->err);
}

static int patch_value(struct editor *editor, const char *key, struct difference diff);

static const char *spelling_of(const struct difference *diff, const char *key) {
  const char *written;
  json_t *value;
  json_object_foreach((json_t *)PB_BORROW(diff->written), written, value) {
    if (diff->table && strcmp(PB_STR(spec_same_key(diff->table, written)), key) == 0)
      return written;
  }
  return key;
}

/* A renamed key keeps its ${env.X}, whose value may be confidential. With protects_variables, so does a copy. */
static const json_t *with_reference(const struct editor *editor, const struct difference *table, const json_t *value) {
  const char *key;
  json_t *written;
  json_object_foreach((json_t *)PB_BORROW(table->written), key, written) {
    bool is_source = editor->protects_variables || !json_object_get(table->after, key);
    if (is_source && json_is_string(written) && json_equal(json_object_get(table->before, key), value) && uses_variable(written))
      return written;
  }
  return value;
}

static bool uses_preferred(const struct editor *editor, const struct spec_key *key, const json_t *written) {
  if (!key || !key->preferred || json_object_get(written, key->name))
    return false;
  return editor->adds_preferred || json_object_get(written, key->preferred);
}

static int patch_preferred(struct editor *editor, const struct spec_key *key, const struct difference *table) {
  AUTO_JSON json_t *before = spec_preferred_value(key, json_object_get(table->before, key->name));
  AUTO_JSON json_t *after = spec_preferred_value(key, json_object_get(table->after, key->name));
  return patch_value(editor, key->preferred, (struct difference){json_object_get(table->written, key->preferred), before, after, NULL});
}

/* Keys are added before others are removed, because a table of dotted keys disappears with its last key. */
static int patch_table(struct editor *editor, struct difference diff) {
  AUTO_JSON json_t *all = allocated(json_copy(PB_BORROW(diff.after)));
  json_object_update_missing(all, PB_BORROW(diff.before));

  const char *key;
  json_t *value;
  json_object_foreach(all, key, value) {
    const struct spec_key *known = diff.table ? spec_find_key(diff.table, key) : NULL;
    if (uses_preferred(editor, known, diff.written)) {
      if (patch_preferred(editor, known, &diff) < 0)
        return -1;
      continue;
    }

    const char *spelling = spelling_of(&diff, key);
    struct difference inner = {json_object_get(diff.written, spelling), json_object_get(diff.before, key), json_object_get(diff.after, key),
                               known ? known->table : NULL};
    if (!inner.before && !diff.table)
      inner.after = with_reference(editor, &diff, inner.after);
    if (patch_value(editor, spelling, inner) < 0)
      return -1;
  }
  return 0;
}

static int patch_array(struct editor *editor, struct difference diff) {
  size_t from = 0, to = 0, before_count = json_array_size(diff.before), after_count = json_array_size(diff.after);
  while (from < before_count || to < after_count) {
    struct difference item = {json_array_get(diff.written, from), json_array_get(diff.before, from), json_array_get(diff.after, to), diff.table};
    bool removes = before_count + to > after_count + from && !is_same(item.before, item.after);
    if (removes)
      item.after = NULL;

    /* The removed item's value could reappear at another index. */
    if (removes && to < after_count && check_replaceable(editor, editor->path[editor->depth - 1], item.written) < 0)
      return -1;

    char index[INDEX_MAX];
    snprintf(index, sizeof index, "%zu", to);
    if (patch_value(editor, index, item) < 0)
      return -1;

    from++;
    to += !removes;
  }
  return 0;
}

static int patch_value(struct editor *editor, const char *key, struct difference diff) {
  if (is_same(diff.before, diff.after))
    return 0;

  bool is_table = json_is_object(diff.written) && json_is_object(diff.before) && json_object_size(diff.after);
  bool is_array = json_is_array(diff.written) && json_array_size(diff.written) == json_array_size(diff.before) && json_array_size(diff.after);
  if (is_table || is_array) {
    editor->path[editor->depth++] = key;
    int rc = is_table ? patch_table(editor, diff) : patch_array(editor, diff);
    editor->depth--;
    return rc;
  }

  if (diff.after && check_replaceable(editor, key, diff.written) < 0)
    return -1;

  if (diff.table == &spec_volume_table && json_is_string(diff.written) && json_object_size(diff.after) == 2) {
    AUTO_JSON json_t *short_form = allocated(json_sprintf("%s:%s", json_text(diff.after, "source"), json_text(diff.after, "target")));
    return set_value(editor, key, short_form, NULL);
  }
  return set_value(editor, key, diff.after, diff.table);
}

/* Removes each shorthand whose meaning changes, and its keys from `before`, so that they are written in full. */
static int expand_shorthands(struct editor *editor, const json_t *written, json_t *before, const json_t *after) {
  static const char *const shorthands[][3] = {
      {"domain", "domains", "domains"}, {"volume", "volumes", "volumes"}, {"health", "readiness", "liveness"}};
  for (size_t i = 0; i < sizeof shorthands / sizeof *shorthands; i++) {
    const char *shorthand = shorthands[i][0], *first = shorthands[i][1], *second = shorthands[i][2];
    bool same = is_same(json_object_get(before, first), json_object_get(after, first)) &&
                is_same(json_object_get(before, second), json_object_get(after, second));
    if (same || !json_object_get(written, shorthand))
      continue;

    if (check_replaceable(editor, shorthand, json_object_get(written, shorthand)) < 0)
      return -1;
    if (set_value(editor, shorthand, NULL, NULL) < 0)
      return -1;

    json_object_del(before, first);
    json_object_del(before, second);
  }
  return 0;
}

/* Returns the service's table as written, which the caller decrefs. A table that specifies the project takes precedence. */
static json_t *find_table(struct buf *text, const char *kind, const json_t *spec, char index[INDEX_MAX], struct err *err) {
  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  AUTO_JSON json_t *root = spec_tree_to_json(toml_root(doc));
  json_t *found = NULL, *table;
  size_t i;
  json_array_foreach(json_object_get(root, kind), i, table) {
    const char *project = json_text_or_null(table, "project");
    bool in_project = project ? strcmp(project, json_text(spec, "project")) == 0 : !found;
    if (!in_project || strcmp(json_text(table, "name"), json_text(spec, "name")) != 0)
      continue;

    found = table;
    snprintf(index, INDEX_MAX, "%zu", i);
  }

  if (!found)
    err_set(err, ERR_NOT_FOUND, "the file has no [[%s]] named %s", kind, json_text(spec, "name"));
  return json_incref(found);
}

static int append_table(struct buf *text, const char *kind, json_t *spec, bool adds_preferred, struct err *err) {
  json_object_del(spec, "project");
  AUTO_JSON json_t *file = allocated(json_pack("{s:[O]}", kind, spec));

  if (text->len && text->data[text->len - 1] != '\n')
    buf_add_byte(text, '\n');

  int rc = adds_preferred ? spec_file_to_toml(&spec_service_file, file, text) : spec_json_to_toml(file, text);
  if (rc < 0)
    return err_set(err, ERR_TOO_LARGE, "the file would be larger than %zu bytes", text->cap);
  return 0;
}

int spec_patch_apply(struct buf *text, const struct spec_patch *patch, struct err *err) {
  const char *kind = patch->is_job ? "job" : "service";
  AUTO_JSON json_t *after = spec_as_written(patch->after);
  if (!patch->before)
    return append_table(text, kind, after, patch->adds_preferred, err);

  char index[INDEX_MAX];
  AUTO_JSON json_t *written = find_table(text, kind, patch->before, index, err);
  if (!written)
    return -1;

  AUTO_JSON json_t *before = spec_as_written(patch->before);
  struct editor editor = {.text = text,
                          .path = {kind, index},
                          .depth = 2,
                          .protects_variables = patch->protects_variables,
                          .adds_preferred = patch->adds_preferred,
                          .err = err};
  if (expand_shorthands(&editor, written, before, after) < 0)
    return -1;
  return patch_table(&editor, (struct difference){written, before, after, patch->is_job ? &spec_job_table : &spec_service_table});
}

int spec_patch_replace(struct buf *text, const json_t *spec, const char *section, struct err *err) {
  char index[INDEX_MAX];
  AUTO_JSON json_t *written = find_table(text, "service", spec, index, err);
  if (!written)
    return -1;
  return toml_edit_replace_section(text, TOML_PATH("service", index), section, err);
}
