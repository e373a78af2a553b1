/* The state of an import, and how the mapping reads and writes keys. */
#include "common/spec/import/importer.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"

void import_project_free(struct import_project *p) {
  json_t *const parts[] = {p->services, p->jobs,    p->notes,  p->secrets, p->initial_secrets, p->secret_hints,
                           p->files,    p->volumes, p->builds, p->places,  p->cluster,         p->inactive};
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    json_decref(parts[i]);
  *p = (struct import_project){0};
}

void importer_start(struct importer *im, const struct compose_input *input, struct import_project *out, struct err *err) {
  json_t **const lists[] = {&out->services, &out->jobs, &out->notes, &out->volumes};
  json_t **const objects[] = {&out->secrets, &out->initial_secrets, &out->secret_hints, &out->files, &out->builds, &out->places, &out->cluster};
  struct tree_node **const maps[] = {&im->jobs, &im->written, &im->mounted, &im->middlewares, &im->generated, &im->own_secrets, &im->said};
  *out = (struct import_project){0};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    *lists[i] = allocated(json_array());
  for (size_t i = 0; i < sizeof objects / sizeof *objects; i++)
    *objects[i] = allocated(json_object());
  *im = (struct importer){.compose = {.tree = &im->tree, .input = input, .notes = out->notes, .err = err}, .out = out, .there = ""};
  for (size_t i = 0; i < sizeof maps / sizeof *maps; i++)
    *maps[i] = tree_new(&im->tree, TREE_MAP, NULL);
}

int importer_end(struct importer *im, int rc) {
  if (rc == 0 && im->tree.too_large)
    rc = err_set(im->compose.err, ERR_TOO_LARGE, "the project is too large: split it into several");
  if (rc == 0 && im->compose.input->lenient)
    import_find_cluster_needs(im->out);
  if (rc < 0)
    import_project_free(im->out);
  tree_free(&im->tree);
  return rc;
}

const char *import_name(struct tree *tree, const char *name) {
  char out[64];
  size_t len = 0;
  for (const char *p = name; *p && len < sizeof out - 1; p++) {
    char c = *p >= 'A' && *p <= 'Z' ? (char)(*p - 'A' + 'a') : *p;
    bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (plain || (len && out[len - 1] != '-'))
      out[len++] = plain ? c : '-';
  }
  while (len && out[len - 1] == '-')
    len--;
  return len ? tree_copy(tree, out, len) : "service";
}

void importer_name(struct importer *im, const char *there) {
  const char *given = im->compose.input->name;
  im->there = compose_project_name(&im->compose, there);
  snprintf(im->out->name, sizeof im->out->name, "%s", import_name(&im->tree, given ? given : there));
}

const char *say(const struct mapping *m, const char *fmt, ...) {
  va_list ap;
  char *text;
  va_start(ap, fmt);
  if (vasprintf(&text, fmt, ap) < 0)
    out_of_memory();
  va_end(ap);
  return tree_take(&m->im->tree, text);
}

bool is_first_time(struct importer *im, const char *what) {
  bool first = !tree_get(im->said, what);
  tree_set(&im->tree, im->said, what, first ? tree_new(&im->tree, TREE_NULL, NULL) : NULL);
  return first;
}

/* ---- notes ---- */

void note_left_out(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice) {
  compose_note(&m->im->compose, at, m->there, key, true, meaning, advice);
}

void note_changed(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice) {
  compose_note(&m->im->compose, at, m->there, key, false, meaning, advice);
}

void note_refused(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice) {
  if (m->im->compose.input->lenient) {
    note_left_out(m, at, key, meaning, advice);
  } else if (!m->im->failed) {
    compose_refuse(&m->im->compose, at, "%.100s.%s: %s: %s", m->there, key, meaning, advice);
    m->im->failed = true;
  }
}

char *import_note_text(const json_t *note) {
  const char *file = json_text(note, "file"), *service = json_text(note, "service");
  char line[24] = "";
  if (json_int(note, "line"))
    snprintf(line, sizeof line, ":%lld", (long long)json_int(note, "line"));
  return xasprintf("%s%s%s%s%s%s: %s; %s", file, line, *file ? ": " : "", service, *service ? "." : "", json_text(note, "key"),
                   json_text(note, "meaning"), json_text(note, "advice"));
}

/* ---- reading ---- */

const struct tree_node *take(struct mapping *m, const struct tree_node *map, const char *key) {
  struct tree_entry *entry = tree_find(map, key);
  if (!entry)
    return NULL;
  entry->taken = true;
  m->at = entry->value;
  return entry->value->type == TREE_NULL ? NULL : entry->value;
}

const char *take_text(struct mapping *m, const struct tree_node *map, const char *key) {
  const char *text = tree_text(take(m, map, key));
  return text && *text ? text : NULL;
}

bool take_flag(struct mapping *m, const struct tree_node *map, const char *key) {
  return tree_is_true(take(m, map, key));
}

void take_all(struct mapping *m, const struct tree_node *map, const char *keys) {
  const struct tree_node *at = m->at;
  for (size_t len; map && *(keys += strspn(keys, " ")); keys += len) {
    char key[32];
    snprintf(key, sizeof key, "%.*s", (int)(len = strcspn(keys, " ")), keys);
    take(m, map, key);
  }
  m->at = at;
}

/* ---- writing ---- */

static void keep_place(const struct mapping *m, const char *path) {
  if (m->at && m->at->file)
    json_object_set_new(m->places, path, json_pack("{s:s, s:i}", "file", m->at->file->name, "line", (int)m->at->line));
}

void put(const struct mapping *m, const char *key, json_t *value) {
  if (value && json_object_set_new(m->out, key, value) == 0)
    keep_place(m, key);
}

void put_in(const struct mapping *m, const char *table, const char *key, json_t *value) {
  if (value && !json_is_object(json_object_get(m->out, table)))
    put(m, table, json_object());
  if (value && json_object_set_new(json_object_get(m->out, table), key, value) == 0)
    keep_place(m, say(m, "%s.%s", table, key));
}

void put_item(const struct mapping *m, const char *list, json_t *value) {
  if (value && !json_is_array(json_object_get(m->out, list)))
    put(m, list, json_array());
  json_t *items = json_object_get(m->out, list);
  if (value && json_array_append_new(items, value) == 0)
    keep_place(m, say(m, "%s[%zu]", list, json_array_size(items) - 1));
}

void put_item_once(const struct mapping *m, const char *list, json_t *value) {
  if (json_is_string(value) && !is_first_time(m->im, say(m, "%s %s %s", m->there, list, json_string_value(value))))
    json_decref(value);
  else
    put_item(m, list, value);
}

json_t *size_text(int64_t bytes) {
  char text[32];
  spec_print_size((uint64_t)bytes, text);
  return json_string(text);
}
