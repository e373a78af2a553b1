/* Dokploy's templates: a folder with docker-compose.yml, meta.json, and a template.toml that has its variables, domains and files. */
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/templates/template.h"
#include "common/yaml/yaml_read.h"
#include "common/spec/templates/catalogues/dokploy_helpers.h"

#define FOLDER "blueprints"
#define REPAIRS_MAX 100

static int read_part(const struct file_source *repository, const char *name, const char *file, struct buf *to, struct err *err) {
  char *path = xasprintf(FOLDER "/%s/%s", name, file);
  int rc = file_source_read_text(repository, path, to, err);
  free(path);
  return rc;
}

static json_t *describe(const struct file_source *repository, const char *entry) {
  struct buf text = BUF_INIT(YAML_FILE_MAX), tags = BUF_INIT(4096);
  char *path = xasprintf(FOLDER "/%s/template.toml", entry);
  json_t *meta = read_part(repository, entry, "meta.json", &text, NULL) == 0 ? json_loads(buf_str(&text), 0, NULL) : NULL, *one = NULL;
  json_each(tag, json_object_get(meta, "tags")) buf_printf(&tags, "%s%s", tags.len ? ", " : "", json_as_text(tag));
  if (file_source_kind(repository, path) == FILE_KIND_REGULAR)
    one = json_pack("{s:s, s:s, s:s}", "name", entry, "summary", json_text(meta, "description"), "tags", buf_str(&tags));
  json_decref(meta);
  free(path);
  buf_free(&tags);
  buf_free(&text);
  return one;
}

/* ---- template.toml ---- */

struct first_fault {
  unsigned line;
  struct err *err;
};

static void on_fault(void *arg, unsigned line, unsigned column, const char *message) {
  struct first_fault *fault = arg;
  if (!fault->line)
    err_set(fault->err, ERR_INVALID, "template.toml:%u:%u: %s", fault->line = line, column, message);
}

/* Dokploy's parser keeps a backslash that begins no escape. false: the line has none. */
static bool double_backslashes(struct buf *text, unsigned line) {
  struct buf out = BUF_INIT(text->cap);
  for (const char *p = buf_str(text); *p; p++) {
    if (line == 1 && *p == '\\' && p[1] && p[1] != '\n') {
      buf_add_str(&out, strchr("btnfr\"\\uU", p[1]) ? "\\" : "\\\\");
      p++;
    }
    line -= line && *p == '\n';
    buf_add_byte(&out, (uint8_t)*p);
  }
  bool changed = out.len > text->len;
  buf_free(text);
  *text = out;
  return changed;
}

static struct toml_doc *parse(struct buf *text, struct err *err) {
  template_replace(text, "\nmounts = []", "\n"); /* which [[config.mounts]] may follow there */
  for (int round = 0; round < REPAIRS_MAX; round++) {
    struct first_fault fault = {.err = err};
    struct toml_doc *doc = toml_parse(buf_str(text), text->len, on_fault, &fault);
    if (!fault.line)
      return doc;
    toml_free(doc);
    if (!double_backslashes(text, fault.line))
      break;
  }
  return NULL;
}

static const struct toml_value *member(const struct toml_value *table, const char *key) {
  return table && table->type == TOML_TABLE ? toml_get(table, key) : NULL;
}

static const struct toml_value *item(const struct toml_value *array, size_t i) {
  return array && array->type == TOML_ARRAY && i < array->array.count ? array->array.items[i] : NULL;
}

static void add_domains(struct dokploy_values *v, const struct toml_value *domains) {
  const struct toml_value *one;
  for (size_t i = 0; (one = item(domains, i)); i++) {
    const char *service = dokploy_fill(v, member(one, "serviceName"), ""), *host = dokploy_fill(v, member(one, "host"), service);
    json_array_append_new(v->use->domains, json_pack("{s:s, s:s, s:s, s:i}", "service", service, "host", *host ? host : v->use->domain, "path",
                                                     dokploy_fill(v, member(one, "path"), ""), "port",
                                                     (int)strtol(dokploy_fill(v, member(one, "port"), ""), NULL, 10)));
  }
}

static void add_variable(struct buf *dotenv, const char *name, size_t len, const char *value) {
  bool needs_quotes = strchr(value, '\n') && !strchr("\"'", *value);
  buf_printf(dotenv, "%.*s=%s", (int)len, name, needs_quotes ? "'" : "");
  for (; *value; value++)
    buf_printf(dotenv, "%s%c", needs_quotes && *value == '\'' ? "\\" : "", *value);
  buf_add_str(dotenv, needs_quotes ? "'\n" : "\n");
}

/* A table, or a list of lines and tables. */
static void add_variables(struct dokploy_values *v, const struct toml_value *env, struct buf *dotenv) {
  const struct toml_value *one;
  for (size_t i = 0; env && env->type == TOML_TABLE && i < env->table.count; i++) {
    const struct toml_entry *e = &env->table.entries[i];
    if (e->value->type != TOML_TABLE && e->value->type != TOML_ARRAY)
      add_variable(dotenv, e->key, e->key_len, dokploy_fill(v, e->value, e->key));
  }
  for (size_t i = 0; (one = item(env, i)); i++) {
    const char *line = one->type == TOML_STRING ? one->string.data : "";
    char *name = xstrndup(line, strcspn(line, "="));
    if (one->type == TOML_TABLE)
      add_variables(v, one, dotenv);
    else if (line[strlen(name)] && line[strspn(line, " ")] != '#' && strchr(line = dokploy_fill(v, one, name), '='))
      add_variable(dotenv, line, strcspn(line, "="), strchr(line, '=') + 1);
    free(name);
  }
}

static void add_files(struct dokploy_values *v, const struct toml_value *mounts) {
  const struct toml_value *one;
  for (size_t i = 0; (one = item(mounts, i)); i++) {
    char *below = path_join("/", dokploy_fill(v, member(one, "filePath"), "")), *path = xasprintf("files%s", below);
    if (below[1] && member(one, "content"))
      json_object_set_new(v->use->files, path, json_string(dokploy_fill(v, member(one, "content"), "FILE_SECRET")));
    free(path);
    free(below);
  }
}

static int read_template(const struct file_source *repository, const char *name, struct template_use *use, struct err *err) {
  struct buf text = BUF_INIT(YAML_FILE_MAX), dotenv = BUF_INIT(YAML_FILE_MAX);
  bool read =
      read_part(repository, name, "docker-compose.yml", &use->compose, err) == 0 && read_part(repository, name, "template.toml", &text, err) == 0;
  struct toml_doc *doc = read ? parse(&text, err) : NULL;
  buf_free(&text);
  if (!doc)
    return -1;
  const struct toml_value *variables = toml_get(toml_root(doc), "variables"), *config = toml_get(toml_root(doc), "config");
  struct dokploy_values values = {.use = use, .variables = variables && variables->type == TOML_TABLE ? variables : NULL, .known = json_object()};
  template_replace(&use->compose, "../files", "./files"); /* there, the Compose file is in a folder beside them */
  add_domains(&values, member(config, "domains"));        /* first, so that the first one gets the domain itself */
  add_variables(&values, member(config, "env"), &dotenv);
  add_files(&values, member(config, "mounts"));
  json_object_set_new(use->files, ".env", json_string(buf_str(&dotenv)));
  json_decref(values.known);
  buf_wipe(&dotenv);
  toml_free(doc);
  return 0;
}

const struct catalogue_format dokploy_format = {FOLDER, describe, read_template};
