#include "orca-apiserver/git/addition.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"

#define FILES_MAX 64
#define BYTES_MAX ((size_t)256 << 10)
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"

bool git_addition_is_compose(const json_t *body) {
  return json_object_get(json_object_get(body, "files"), "compose.yaml") != NULL;
}

/* Other files at the top have a meaning that no check has seen, like service.staging.toml. */
static bool may_write(const char *path, bool is_compose) {
  size_t len = strlen(path);
  if (is_compose)
    return strcmp(path, "compose.yaml") == 0 || strcmp(path, "compose.override.yaml") == 0 || strcmp(path, ".env") == 0;
  return strcmp(path, "service.toml") == 0 || (strchr(path, '/') && len < 200 && !path[strspn(path, PLAIN)] && !strchr("./", *path) &&
                                               path[len - 1] != '/' && !strstr(path, "/.") && !strstr(path, "//"));
}

static bool has_only_texts(json_t *object) {
  const char *key;
  json_t *value;
  json_object_foreach(object, key, value) if (!json_is_string(value)) return false;
  return json_is_object(object);
}

int git_addition_check(json_t *body, struct err *err) {
  bool is_compose = git_addition_is_compose(body);
  json_t *files = json_object_get(body, "files"), *value;
  const char *key;
  size_t bytes = 0;
  json_object_foreach(body, key, value) {
    bool is_map = strcmp(key, "files") == 0 ||
                  (is_compose ? strcmp(key, "environment") == 0 : strcmp(key, "secrets") == 0 || strcmp(key, "initial_secrets") == 0);
    if (is_map ? !has_only_texts(value) : strcmp(key, "message") != 0 || !json_is_string(value) || json_string_length(value) > 2000)
      return err_set(err, ERR_INVALID,
                     "`%.64s`: expected `files`, either `environment` (for a Compose file) or `secrets` and `initial_secrets`, each an object of "
                     "strings, and a `message` of at most 2,000 characters",
                     key);
  }
  if (!is_compose && !json_object_get(files, "service.toml"))
    return err_set(err, ERR_INVALID, "`files` must contain service.toml or compose.yaml");
  json_object_foreach(files, key, value) {
    bytes += json_string_length(value);
    if (!may_write(key, is_compose))
      return err_set(err, ERR_INVALID, "`files`: %.200s can't be committed: expected %s", key,
                     is_compose ? "compose.override.yaml or .env next to compose.yaml" : "a plain path in a directory next to service.toml");
  }
  return json_object_size(files) <= FILES_MAX && bytes <= BYTES_MAX
             ? 0
             : err_set(err, ERR_INVALID, "`files`: exceeds the limit of %d files or %zu KiB in total", FILES_MAX, BYTES_MAX >> 10);
}

static json_t *of_project(const char *project, json_t *secrets) {
  return secrets ? allocated(json_pack("{s:O}", project, secrets)) : NULL;
}

int git_addition_read_toml(const json_t *body, const char *project, struct spec_set *ret, struct spec_faults *faults) {
  const char *text = json_text(json_object_get(body, "files"), "service.toml");
  if (spec_parse_services("service.toml", text, strlen(text), project, ret, faults) < 0)
    return -1;
  ret->secrets = of_project(project, json_object_get(body, "secrets"));
  ret->initial_secrets = of_project(project, json_object_get(body, "initial_secrets"));
  return 0;
}
