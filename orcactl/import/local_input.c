#include "orcactl/import/local_input.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/spec/spec.h"
#include "common/yaml/yaml_read.h"

/* A path as the user has typed it, from the project's folder on. */
static char *from_folder(const char *here, const char *folder, const char *typed) {
  char *path = path_join(here, typed);
  const char *below = path_below(folder, path);
  char *found = xstrdup(below ? below : path);
  free(path);
  return found;
}

static bool is_stdin(const char *path) {
  return strcmp(path, "-") == 0;
}

static const struct local_input *input_of(const struct file_source *source) {
  return (const void *)((const char *)source - offsetof(struct local_input, folder.source));
}

static int describe_piped(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err) {
  const struct local_input *local = input_of(source);
  if (!is_stdin(path))
    return local->on_disk.describe(source, path, ret, err);

  *ret = (struct file_facts){.kind = FILE_KIND_REGULAR, .mode = 0600, .size = local->piped.len};
  return 0;
}

static int read_piped(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  const struct local_input *local = input_of(source);
  if (!is_stdin(path))
    return local->on_disk.read(source, path, to, err);

  if (buf_add(to, local->piped.data, local->piped.len) < 0)
    return err_set(err, ERR_TOO_LARGE, "stdin: larger than %zu bytes", to->cap);
  return 0;
}

/* A Compose file is read more than once. */
static int capture_stdin(struct local_input *local, struct err *err) {
  if (local->on_disk.read)
    return err_set(err, ERR_INVALID, "stdin can be read only once: specify - once");

  char block[4096];
  local->piped = BUF_INIT(YAML_FILE_MAX);
  for (size_t len; (len = fread(block, 1, sizeof block, stdin));)
    if (buf_add(&local->piped, block, len) < 0)
      return err_set(err, ERR_TOO_LARGE, "stdin: larger than %zu bytes", local->piped.cap);
  if (ferror(stdin))
    return err_errno(err, errno, "stdin");

  local->on_disk = local->folder.source;
  local->folder.source.describe = describe_piped;
  local->folder.source.read = read_piped;
  return 0;
}

int local_input_open(struct local_input *ret, const struct ctl *ctl, const char *const *files, size_t count, struct err *err) {
  struct stat st = {.st_mode = S_IFDIR};
  *ret = (struct local_input){.folder.fd = -1, .environment = spec_own_variables()};
  if (count > CTL_GIVEN_MAX)
    return err_set(err, ERR_INVALID, "more than %d files", CTL_GIVEN_MAX);
  if (count && is_stdin(files[0]))
    st.st_mode = S_IFREG;
  else if (count && stat(files[0], &st) < 0)
    return err_errno(err, errno, "%s", files[0]);
  ret->shown = path_join(count ? files[0] : ".", S_ISDIR(st.st_mode) ? "." : "..");
  char *here = getcwd(NULL, 0);
  if (!here || folder_source_open(&ret->folder, ret->shown, false, err) < 0) {
    free(here);
    return here ? -1 : err_errno(err, errno, "the current directory");
  }
  char *folder = path_join(here, ret->shown);
  const char *value;
  for (size_t i = S_ISDIR(st.st_mode), n = 0; i < count; i++)
    ret->files[n++] = is_stdin(files[i]) ? xstrdup(files[i]) : from_folder(here, folder, files[i]);
  for (size_t n = 0; n < CTL_GIVEN_MAX && (value = ctl_value_at(ctl, "env-file", n)); n++)
    ret->env_files[n] = from_folder(here, folder, value);
  for (size_t n = 0; n < CTL_GIVEN_MAX && (value = ctl_value_at(ctl, "profile", n)); n++)
    ret->profiles[n] = value;
  json_object_set_new(ret->environment, "PWD", json_string(here));
  free(folder);
  free(here);
  ret->input = (struct compose_input){.source = &ret->folder.source,
                                      .shown = ret->shown,
                                      .folder_name = strrchr(ret->folder.path, '/') + 1,
                                      .name = ctl_value(ctl, "project"),
                                      .environment = ret->environment,
                                      .files = (const char *const *)ret->files,
                                      .env_files = (const char *const *)ret->env_files,
                                      .profiles = ret->profiles,
                                      .layer = ctl_value(ctl, "env")};

  for (size_t i = 0; i < count; i++)
    if (is_stdin(files[i]) && capture_stdin(ret, err) < 0)
      return -1;
  return 0;
}

void local_input_close(struct local_input *local) {
  for (size_t i = 0; i < CTL_GIVEN_MAX; i++) {
    free(local->files[i]);
    free(local->env_files[i]);
  }
  folder_source_close(&local->folder);
  json_decref(local->environment);
  buf_wipe(&local->piped);
  free(local->shown);
}
