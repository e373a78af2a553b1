#include "common/memory_source.h"

#include <errno.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/json.h"

#define PATH_LEN_MAX 1024

/* -1: the path is outside. Else one of the results, or none, is set. */
static int find(const struct file_source *source, const char *path, const json_t **ret_file, json_t **ret_folder, struct err *err) {
  const struct memory_source *memory = (const struct memory_source *)source;
  char *clean = path_join(".", path);
  bool inside = path_below(".", clean);
  *ret_file = json_object_get(memory->files, clean);
  *ret_folder = json_object_get(memory->folders, clean);
  free(clean);
  return inside ? 0 : err_set(err, ERR_DENIED, "%s is outside the project directory: move it into the project", path);
}

static int describe(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err) {
  const json_t *file;
  json_t *folder;
  int rc = find(source, path, &file, &folder, err);
  size_t encoded = json_string_length(json_object_get(file, "base64"));
  const char *end = json_text(file, "base64") + encoded;
  *ret = (struct file_facts){.kind = file     ? FILE_KIND_REGULAR
                                     : folder ? FILE_KIND_FOLDER
                                              : FILE_KIND_ABSENT,
                             .mode = folder || json_flag(file, "executable") ? 0755 : 0644,
                             .size = encoded >= 4 ? encoded / 4 * 3 - (end[-1] == '=') - (end[-2] == '=') : json_string_length(file)};
  return rc;
}

static int read_file(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  const json_t *file;
  json_t *folder;
  if (find(source, path, &file, &folder, err) < 0)
    return -1;
  if (!file)
    return err_errno(err, folder ? EISDIR : ENOENT, "%s", path);
  const char *encoded = json_text(file, "base64");
  size_t len = json_string_length(file), room = strlen(encoded) / 4 * 3;
  char *decoded = xmalloc(room);
  int rc = *encoded && crypto_from_base64(encoded, strlen(encoded), decoded, room, &len) < 0 ? err_set(err, ERR_INVALID, "%s: not base64", path) : 0;
  if (rc == 0 && len && buf_add(to, *encoded ? decoded : json_string_value(file), len) < 0)
    rc = err_set(err, ERR_TOO_LARGE, "%s: larger than %zu bytes", path, to->cap);
  free(decoded);
  return rc;
}

static int list(const struct file_source *source, const char *path, char ***ret, size_t *ret_count, struct err *err) {
  const json_t *file;
  json_t *folder, *value;
  const char *name;
  if (find(source, path, &file, &folder, err) < 0)
    return -1;
  if (!folder)
    return err_errno(err, file ? ENOTDIR : ENOENT, "%s", path);
  *ret = xcalloc(json_object_size(folder), sizeof **ret);
  *ret_count = 0;
  json_object_foreach(folder, name, value)(*ret)[(*ret_count)++] = xstrdup(name);
  file_names_sort(*ret, *ret_count);
  return 0;
}

static char *locate(const struct file_source *source, const char *path) {
  (void)source, (void)path;
  return NULL;
}

/* Enters a path into its folder, and that into those above it. Changes the path. */
static int add_to_folders(struct memory_source *memory, char *path, struct err *err) {
  for (bool known = false; !known;) {
    char *slash = strrchr(path, '/');
    if (slash)
      *slash = 0;
    const char *folder = slash ? path : ".";
    if (json_object_get(memory->files, folder))
      return err_set(err, ERR_INVALID, "%.200s is both a file and a directory", folder);
    if (!(known = json_object_get(memory->folders, folder)))
      json_object_set_new(memory->folders, folder, json_object());
    json_object_set_new(json_object_get(memory->folders, folder), slash ? slash + 1 : path, json_true());
  }
  return 0;
}

static int add_file(struct memory_source *memory, const char *name, json_t *file, struct err *err) {
  char *path = path_join(".", name);
  int rc = 0;
  if (!path_below(".", path) || strlen(name) > PATH_LEN_MAX)
    rc = err_set(err, ERR_INVALID, "%.200s: expected a path inside the project directory", name);
  else if (!json_is_string(file) && !json_text_or_null(file, "base64"))
    rc = err_set(err, ERR_INVALID, "%.200s: expected a string, or an object with `base64`", name);
  else if (json_object_get(memory->folders, path))
    rc = err_set(err, ERR_INVALID, "%.200s is both a file and a directory", name);
  else if (json_object_set(memory->files, path, file) == 0)
    rc = add_to_folders(memory, path, err);
  free(path);
  return rc;
}

int memory_source_open(struct memory_source *ret, const json_t *files, struct err *err) {
  const char *name;
  json_t *file;
  *ret = (struct memory_source){.source = {.describe = describe, .read = read_file, .list = list, .locate = locate},
                                .files = allocated(json_object()),
                                .folders = allocated(json_pack("{s:{}}", "."))};
  json_object_foreach((json_t *)(uintptr_t)files, name, file) if (add_file(ret, name, file, err) < 0) return -1;
  return 0;
}

void memory_source_close(struct memory_source *memory) {
  json_decref(memory->files);
  json_decref(memory->folders);
}
