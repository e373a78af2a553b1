#include "orcactl/import/write_project.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"

#define DEPTH_MAX 16
#define FILES_MAX 1000u

struct writer {
  const char *dir;
  json_t *written;
  unsigned files;
  struct err *err;
};

/* ---- reading ---- */

static int read_disk(void *arg, const char *path, struct buf *to, struct err *err) {
  (void)arg;
  return spec_read_file(AT_FDCWD, path, to, err);
}

static enum import_kind kind_on_disk(void *arg, const char *path) {
  struct stat st;
  (void)arg;
  return stat(path, &st) < 0 ? IMPORT_ABSENT : S_ISDIR(st.st_mode) ? IMPORT_FOLDER : IMPORT_FILE;
}

static const char *environment(void *arg, const char *name) {
  static char folder[PATH_MAX];
  (void)arg;
  return strcmp(name, "PWD") == 0 ? getcwd(folder, sizeof folder) : getenv(name);
}

const struct import_source import_disk = {.read = read_disk, .kind = kind_on_disk, .variable = environment};

/* ---- writing ---- */

/* The path below the infra directory, with its folders made. */
static int place(const struct writer *w, const char *below, char out[PATH_MAX]) {
  if ((size_t)snprintf(out, PATH_MAX, "%s/%s", w->dir, below) >= PATH_MAX)
    return err_set(w->err, ERR_INVALID, "path too long: %s", below);
  char *slash = strrchr(out, '/');
  *slash = 0;
  int rc = file_mkdir_p(out, 0755, w->err);
  *slash = '/';
  return rc;
}

static int write_text(const struct writer *w, const char *below, const void *data, size_t len, mode_t mode) {
  char path[PATH_MAX];
  if (place(w, below, path) < 0 || file_write(path, data, len, mode, w->err) < 0)
    return -1;
  json_array_append_new(w->written, json_string(below));
  return 0;
}

static int copy_file(struct writer *w, const char *from, const char *below) {
  struct buf data = BUF_INIT(SPEC_FILE_MAX);
  int fd = open(from, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
  int rc = fd < 0 ? err_errno(w->err, errno, "%s", from) : spec_read_fd(fd, from, &data, w->err);
  if (rc == 0 && ++w->files > FILES_MAX)
    rc = err_set(w->err, ERR_TOO_LARGE, "%s: more than %u files: use a named volume for them", from, FILES_MAX);
  if (rc == 0)
    rc = write_text(w, below, data.data ? (const void *)data.data : "", data.len, 0644);
  if (fd >= 0)
    close(fd);
  buf_free(&data);
  return rc;
}

static int copy_any(struct writer *w, const char *from, const char *below, unsigned depth) {
  char path[PATH_MAX], to[PATH_MAX];
  struct stat st;
  int rc = 0;
  if (stat(from, &st) < 0)
    return err_errno(w->err, errno, "%s", from);
  if (!S_ISDIR(st.st_mode))
    return copy_file(w, from, below);
  DIR *dir = depth > DEPTH_MAX ? NULL : opendir(from);
  if (!dir)
    return depth > DEPTH_MAX ? err_set(w->err, ERR_INVALID, "%s: nested too deeply", from) : err_errno(w->err, errno, "%s", from);
  for (const struct dirent *e; rc == 0 && (e = readdir(dir));) {
    if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
      continue;
    if ((size_t)snprintf(path, sizeof path, "%s/%s", from, e->d_name) >= sizeof path ||
        (size_t)snprintf(to, sizeof to, "%s/%s", below, e->d_name) >= sizeof to)
      rc = err_set(w->err, ERR_INVALID, "path too long: %s/%s", from, e->d_name);
    else
      rc = copy_any(w, path, to, depth + 1);
  }
  closedir(dir);
  return rc;
}

static int write_files(struct writer *w, const json_t *files) {
  json_each(one, files) {
    const char *to = json_text_or_null(one, "to"), *from = json_text_or_null(one, "from");
    const json_t *content = json_object_get(one, "content");
    if ((from ? copy_any(w, from, to, 0) : write_text(w, to, json_string_value(content), json_string_length(content), 0644)) < 0)
      return -1;
  }
  return 0;
}

static bool has_line(const char *text, const char *line) {
  for (size_t len; *text; text += len + (text[len] != 0)) {
    len = strcspn(text, "\r\n");
    if (len == strlen(line) && memcmp(text, line, len) == 0)
      return true;
  }
  return false;
}

/* Secrets are for `orcactl secrets import`, not for git. */
static int write_secrets(struct writer *w, const struct import_project *project) {
  char below[PATH_MAX], path[PATH_MAX];
  struct buf text = BUF_INIT((size_t)4 << 20), ignored = BUF_INIT((size_t)1 << 20);
  import_to_env(project, &text);
  snprintf(below, sizeof below, "services/%s/.env", project->name);
  int rc = text.len ? write_text(w, below, text.data, text.len, 0600) : 0;
  if (rc == 0 && text.len && (rc = place(w, ".gitignore", path)) == 0) {
    if (access(path, F_OK) == 0)
      rc = file_read(path, 0, &ignored, w->err);
    if (rc == 0 && !has_line(buf_str(&ignored), ".env")) {
      buf_add_str(&ignored, ignored.len && ignored.data[ignored.len - 1] != '\n' ? "\n.env\n" : ".env\n");
      rc = write_text(w, ".gitignore", ignored.data, ignored.len, 0644);
    }
  }
  buf_wipe(&text);
  buf_free(&ignored);
  return rc;
}

static int write_cluster(struct writer *w, const struct import_project *project) {
  char path[PATH_MAX];
  struct buf text = BUF_INIT((size_t)1 << 20);
  if (place(w, "cluster.toml", path) < 0)
    return -1;
  if (access(path, F_OK) == 0)
    return 0;
  json_t *cluster = json_pack("{s:{s:s}}", "cluster", "name", "production");
  if (json_object_size(project->policy))
    json_object_set(cluster, "policy", project->policy);
  int rc =
      spec_json_to_toml(cluster, &text) < 0 ? err_set(w->err, ERR_MEMORY, "no memory") : write_text(w, "cluster.toml", text.data, text.len, 0644);
  json_decref(cluster);
  buf_free(&text);
  return rc;
}

int import_write_shared(const struct import_project *project, const char *dir, json_t *written, struct err *err) {
  struct writer w = {.dir = dir, .written = written, .err = err};
  return write_secrets(&w, project) < 0 ? -1 : write_cluster(&w, project);
}

char *import_target_dir(const char *given) {
  const char *env = getenv("ORCA_DIR");
  char *found = given ? xstrdup(given) : env && *env ? xstrdup(env) : spec_find_infra(".");
  return found ? found : xstrdup("infra");
}

static int refuse_existing(const struct writer *w, const struct import_project *project) {
  char path[PATH_MAX];
  if ((size_t)snprintf(path, sizeof path, "%s/services/%s", w->dir, project->name) < sizeof path && access(path, F_OK) < 0)
    return 0;
  return err_set(w->err, ERR_CONFLICT, "%s is there already: nothing was written; --force replaces its files, -p PROJECT takes another name", path);
}

/* After a failure: the project's folder is new, so all in it is ours. */
static void remove_written(const struct writer *w) {
  json_each(one, w->written) {
    char path[PATH_MAX];
    size_t root = strlen(w->dir);
    snprintf(path, sizeof path, "%s/%s", w->dir, json_string_value(one));
    if (strncmp(json_string_value(one), "services/", 9) != 0 || unlink(path) < 0)
      continue;
    for (char *slash; (slash = strrchr(path, '/')) && (size_t)(slash - path) > root; *slash = 0)
      if (slash[1] && rmdir(path) < 0 && errno != ENOTDIR && errno != ENOENT)
        break;
  }
}

int import_write(const struct import_project *project, const char *dir, bool force, json_t **ret_written, struct err *err) {
  struct writer w = {.dir = dir, .written = json_array(), .err = err};
  char below[PATH_MAX];
  struct buf text = BUF_INIT((size_t)16 << 20);
  *ret_written = w.written;
  snprintf(below, sizeof below, "services/%s/service.toml", project->name);
  int rc = force ? 0 : refuse_existing(&w, project);
  if (rc == 0)
    rc = import_to_toml(project, &text, err);
  if (rc == 0)
    rc = write_text(&w, below, text.data, text.len, 0644);
  if (rc == 0)
    rc = write_files(&w, project->files);
  if (rc == 0)
    rc = write_secrets(&w, project);
  if (rc == 0)
    rc = write_cluster(&w, project);
  if (rc < 0 && !force)
    remove_written(&w);
  buf_free(&text);
  return rc;
}

void import_check(const char *dir, struct buf *to) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err = {0};
  int rc = spec_read_infra(dir, &set, &faults, &err);
  if (rc == 0)
    spec_check_set(&set, NULL, 0, set.cluster, &faults);
  for (size_t i = 0; i < faults.count; i++) {
    spec_fault_print(&faults.list[i], to);
    buf_add_byte(to, '\n');
  }
  if (rc < 0 && !faults.count)
    buf_printf(to, "%s\n", err.msg);
  spec_set_free(&set);
  spec_faults_free(&faults);
}
