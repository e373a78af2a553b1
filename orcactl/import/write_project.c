#include "orcactl/import/write_project.h"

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
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec.h"
#include "orcactl/import/copy_tree.h"

struct writer {
  const char *dir;
  json_t *written;
  struct err *err;
};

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

static int write_files(struct writer *w, json_t *files, const struct file_source *source) {
  const char *to;
  json_t *file;
  json_object_foreach(files, to, file) {
    const json_t *content = json_object_get(file, "content");
    char path[PATH_MAX], *from = content ? NULL : source->locate(source, json_text(file, "from"));
    int rc =
        content ? write_text(w, to, json_string_value(content), json_string_length(content), (mode_t)json_int(file, "mode")) : place(w, to, path);
    if (rc == 0 && from)
      rc = copy_tree(from, w->dir, to, w->written, w->err);
    free(from);
    if (rc < 0)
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
  if (project->cluster)
    json_object_update(cluster, project->cluster);
  int rc = spec_file_to_toml(&spec_cluster_file, cluster, &text) < 0 ? err_set(w->err, ERR_MEMORY, "out of memory")
                                                                     : write_text(w, "cluster.toml", text.data, text.len, 0644);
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
  return err_set(w->err, ERR_CONFLICT,
                 "%s already exists: nothing was written; choose another project with -p PROJECT, or import with --force to overwrite its files",
                 path);
}

int import_write(const struct import_project *project, const struct file_source *source, const char *dir, bool force, json_t **ret_written,
                 struct err *err) {
  struct writer w = {.dir = dir, .written = json_array(), .err = err};
  char below[PATH_MAX];
  struct buf text = BUF_INIT((size_t)16 << 20);
  *ret_written = w.written;
  snprintf(below, sizeof below, "services/%s/service.toml", project->name);
  int rc = force ? 0 : refuse_existing(&w, project);
  bool is_new = rc == 0 && !force;
  if (rc == 0)
    rc = import_to_toml(project, &text, err);
  if (rc == 0)
    rc = write_text(&w, below, text.data, text.len, 0644);
  if (rc == 0)
    rc = write_files(&w, project->files, source);
  if (rc == 0)
    rc = write_secrets(&w, project);
  if (rc == 0)
    rc = write_cluster(&w, project);
  if (rc < 0 && is_new && (size_t)snprintf(below, sizeof below, "%s/services/%s", dir, project->name) < sizeof below)
    file_remove_tree(below); /* all in it is ours */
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
