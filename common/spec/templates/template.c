#include "common/spec/templates/template.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/file.h"

#define TEXT_MAX ((size_t)1 << 20)
#define RANDOM_LEN 64 /* some programs want as many characters of a key */

/* From PREFIX/bin, from PREFIX/libexec/orca, and from build/bin of the source tree. */
int template_folder(char out[PATH_MAX], struct err *err) {
  static const char *const places[] = {"../share/orca/templates", "../../share/orca/templates", "../../orcactl/templates"};
  char program[PATH_MAX], path[PATH_MAX + 64];
  ssize_t len = readlink("/proc/self/exe", program, sizeof program - 1);
  char *slash = len > 0 ? memrchr(program, '/', (size_t)len) : NULL;
  if (!slash)
    return err_set(err, ERR_IO, "cannot find the directory of this executable");
  *slash = 0;
  for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
    snprintf(path, sizeof path, "%s/%s", program, places[i]);
    if (realpath(path, out))
      return 0;
  }
  return err_set(err, ERR_INTERNAL, "the templates are not installed: %s/%s does not exist", program, places[0]);
}

/* The first line of a template says what it is: "# WordPress, with MariaDB". */
static json_t *described(const char *path, struct err *err) {
  struct buf text = BUF_INIT(TEXT_MAX);
  const char *name = strrchr(path, '/') + 1;
  json_t *one = NULL;
  if (file_read(path, 0, &text, err) == 0) {
    const char *line = buf_str(&text) + strspn(buf_str(&text), "# ");
    one = json_pack("{s:s%, s:s%}", "name", name, (size_t)(strrchr(name, '.') - name), "summary", line, strcspn(line, "\n"));
  }
  buf_free(&text);
  return one;
}

json_t *template_list(const char *folder, struct err *err) {
  char root[PATH_MAX], pattern[PATH_MAX + 32];
  glob_t found;
  if (template_folder(root, err) < 0)
    return NULL;
  snprintf(pattern, sizeof pattern, "%s/%s/*.toml", root, folder);
  if (glob(pattern, 0, NULL, &found) != 0) {
    err_set(err, ERR_NOT_FOUND, "%s has no templates", root);
    return NULL;
  }
  json_t *list = json_array();
  for (size_t i = 0; list && i < found.gl_pathc; i++) {
    json_t *one = described(found.gl_pathv[i], err);
    if (!one || json_array_append_new(list, one) < 0) {
      json_decref(list);
      list = NULL;
    }
  }
  globfree(&found);
  return list;
}

int template_read(const char *folder, const char *name, struct buf *to, struct err *err) {
  char root[PATH_MAX], path[PATH_MAX + 128];
  if (template_folder(root, err) < 0)
    return -1;
  snprintf(path, sizeof path, "%s/%s%s%.64s.toml", root, folder, *folder ? "/" : "", name);
  if (!spec_name_valid(name) || access(path, F_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "template %.64s not found", name);
  return file_read(path, 0, to, err);
}

void template_replace(struct buf *text, const char *from, const char *to) {
  struct buf out = BUF_INIT(TEXT_MAX);
  const char *at = buf_str(text);
  for (const char *found; (found = strstr(at, from)); at = found + strlen(from)) {
    buf_add(&out, at, (size_t)(found - at));
    buf_add_str(&out, to);
  }
  buf_add_str(&out, at);
  buf_free(text);
  *text = out;
}

static int add_secret(void *arg, const char *name, bool file) {
  char value[RANDOM_LEN + 1];
  struct err err;
  (void)file;
  if (json_object_get(arg, name))
    return 0;
  return crypto_random_id(value, RANDOM_LEN, &err) < 0 ? -1 : json_object_set_new(arg, name, json_string(value));
}

json_t *template_random_secrets(const struct spec_set *set, json_t *given, struct err *err) {
  json_t *random = json_object();
  for (size_t i = 0; i < set->service_count; i++)
    if (spec_secret_names(set->services[i], add_secret, random) < 0) {
      err_set(err, ERR_INTERNAL, "failed to generate a random secret");
      json_decref(random);
      return NULL;
    }
  for (void *at = json_object_iter(given); at; at = json_object_iter_next(given, at))
    json_object_del(random, json_object_iter_key(at));
  return random;
}

bool template_takes_domain(const char *domain) {
  return *domain && !strpbrk(domain, "\"'$\\\n\r/ ");
}
