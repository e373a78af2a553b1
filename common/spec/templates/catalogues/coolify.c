/* Coolify's templates: one Compose file each, with comments at its top. common/spec/import/coolify.c reads its variables. */
#include <string.h>

#include "common/alloc.h"
#include "common/compose/generated.h"
#include "common/json.h"
#include "common/yaml/yaml_read.h"
#include "common/spec/templates/catalogues/catalogue_format.h"

#define FOLDER "templates/compose"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* What follows "# KEY:" in the comments at the top; the caller frees. */
static char *header(const char *text, const char *key) {
  for (const char *line = text; *line == '#' || *line == '\n'; line += strcspn(line, "\n") + (line[strcspn(line, "\n")] != 0)) {
    const char *p = line + strspn(line, "# ");
    if (strncmp(p, key, strlen(key)) == 0 && p[strlen(key)] == ':') {
      p += strlen(key) + 1;
      p += strspn(p, " ");
      return xstrndup(p, strcspn(p, "\r\n"));
    }
  }
  return xstrdup("");
}

static json_t *describe(const struct file_source *repository, const char *entry) {
  const char *dot = strrchr(entry, '.');
  char *path = path_join(FOLDER, entry);
  struct buf text = BUF_INIT(YAML_FILE_MAX);
  bool is_yaml = dot && (strcmp(dot, ".yaml") == 0 || strcmp(dot, ".yml") == 0) && file_source_read_text(repository, path, &text, NULL) == 0;
  char *summary = header(buf_str(&text), "slogan"), *tags = header(buf_str(&text), "tags"), *ignored = header(buf_str(&text), "ignore");
  json_t *one = is_yaml && strcmp(ignored, "true") != 0
                    ? json_pack("{s:s%, s:s, s:s}", "name", entry, (size_t)(dot - entry), "summary", summary, "tags", tags)
                    : NULL;
  free(summary);
  free(tags);
  free(ignored);
  free(path);
  buf_free(&text);
  return one;
}

/* Each address gets a domain. Returns the end of the first one's name in the text if it has no port anywhere, else NULL. */
static const char *add_domains(const struct template_use *use, const char *text, json_t *variables) {
  struct coolify_address address, first = {0};
  const char *declared = NULL;
  /* First those that a service declares, in a list or as a key, then those that are only read. */
  for (int reads = 0; reads < 2; reads++)
    for (const char *p = text; (p = strstr(p, "SERVICE_")); p++) {
      size_t len = strspn(p, NAME_CHARACTERS);
      char *name = xstrndup(p, len);
      bool is_read = p > text && strchr("${", p[-1]), found = is_read == reads && coolify_address_parse(name, &address);
      free(name);
      if (!found)
        continue;
      char *key = xasprintf("SERVICE_FQDN_%s", address.name), *domain = template_domain(use, *first.name ? address.name : NULL);
      if (!json_object_get(variables, key))
        json_object_set_new(variables, key, json_string(domain));
      if (!*first.name) {
        first = address;
        declared = is_read ? NULL : p + len;
      }
      declared = address.port && strcmp(address.name, first.name) == 0 ? NULL : declared;
      free(domain);
      free(key);
    }
  return declared;
}

/* In Coolify, the default of ${NAME:-default} is the variable's value wherever else it is used. */
static void add_defaults(const char *text, json_t *variables) {
  for (const char *p = text; (p = strstr(p, "${")); p += 2) {
    size_t len = strspn(p + 2, NAME_CHARACTERS);
    const char *op = p + 2 + len + (p[2 + len] == ':');
    size_t value = *op == '-' || *op == '?' ? strcspn(op + 1, "${}'\"\\\n") : 0;
    if (len && value && op[1 + value] == '}' && !json_object_getn(variables, p + 2, len))
      json_object_setn_new(variables, p + 2, len, json_stringn(op + 1, value));
  }
}

static int read_template(const struct file_source *repository, const char *name, struct template_use *use, struct err *err) {
  char *path = xasprintf(FOLDER "/%s.yaml", name), *other = xasprintf(FOLDER "/%s.yml", name);
  struct buf text = BUF_INIT(YAML_FILE_MAX), dotenv = BUF_INIT(YAML_FILE_MAX);
  json_t *variables = json_object(), *value;
  const char *key;
  int rc = file_source_read_text(repository, file_source_kind(repository, other) ? other : path, &text, err);
  const char *all = buf_str(&text), *without_port = add_domains(use, all, variables);
  char *port = header(all, "port");
  add_defaults(all, variables);
  buf_add(&use->compose, all, without_port ? (size_t)(without_port - all) : text.len);
  if (without_port)
    buf_printf(&use->compose, "%s%.*s%s", strspn(port, "0123456789") ? "_" : "", (int)strspn(port, "0123456789"), port, without_port);
  buf_printf(&dotenv, "COOLIFY_FQDN=%s\nCOOLIFY_URL=https://%s\n", use->domain, use->domain);
  json_object_foreach(variables, key, value) buf_printf(&dotenv, "%s='%s'\n", key, json_as_text(value));
  json_object_set_new(use->files, ".env", json_string(buf_str(&dotenv)));
  json_decref(variables);
  buf_free(&dotenv);
  buf_free(&text);
  free(port);
  free(other);
  free(path);
  return rc;
}

const struct catalogue_format coolify_format = {FOLDER, describe, read_template};
