#include "common/context/context_filter.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/file.h"

#define IGNORE_MAX ((size_t)1 << 20)
#define DOCKERFILE_MAX ((size_t)1 << 20)

bool context_path_is_within(const char *path, const char *folder) {
  size_t len = strlen(folder);
  return !len || (strncmp(path, folder, len) == 0 && (!path[len] || path[len] == '/'));
}

/* Returns 1 and sets the file's two names, 0 when there is no such file, or -1. top: without links, and "" for the root. */
static int find_file(const char *top, const char *name, const char *suffix, char *names[2], struct err *err) {
  char *path = xasprintf("%s/%s%s", top, name, suffix), *real = realpath(path, NULL);
  struct stat st;
  int rc = 0;
  if (!real && errno != ENOENT && errno != ENOTDIR) {
    rc = err_errno(err, errno, "%s%s", name, suffix);
  } else if (real && !context_path_is_within(real, top)) {
    rc = err_set(err, ERR_INVALID, "%.200s%s is a symbolic link that points outside the build context: replace it with a regular file", name, suffix);
  } else if (real && stat(real, &st) == 0 && S_ISREG(st.st_mode)) {
    names[0] = xstrdup(path + strlen(top) + 1);
    names[1] = xstrdup(real + strlen(top) + 1);
    context_path_clean(names[0]);
    rc = 1;
  }
  free(real);
  free(path);
  return rc;
}

const char *context_dockerfile_name(const char *dockerfile, const char *text) {
  while (dockerfile && strncmp(dockerfile, "./", 2) == 0)
    dockerfile += 2;
  if ((text && *text) || (dockerfile && strncmp(dockerfile, "../", 3) == 0))
    return CONTEXT_ADDED_DOCKERFILE;
  return dockerfile && *dockerfile ? dockerfile : "Dockerfile";
}

/* Reads a file that may lie outside of the context. Returns 1, 0 when there is no such file, or -1. */
static int read_outside(const struct context_source *source, const char *suffix, struct buf *to, struct err *err) {
  char *path = xasprintf("%s/%s%s", source->folder, source->dockerfile, suffix), *real = realpath(path, NULL);
  int rc = real || errno == ENOENT || errno == ENOTDIR ? 0 : err_errno(err, errno, "%s%s", source->dockerfile, suffix);
  char *top = realpath(source->top ? source->top : source->folder, NULL);
  if (real && (!top || !context_path_is_within(real, top[1] ? top : "")))
    rc = err_set(err, ERR_INVALID, "%.200s%s points outside the repository or the uploaded directory", source->dockerfile, suffix);
  else if (real)
    rc = file_read(real, FILE_NO_LINK, to, err) < 0 ? -1 : 1;
  free(top);
  free(real);
  free(path);
  return rc;
}

/* Returns 1 when its own ignore file was read, 0 when it has none, or -1. */
static int read_added(struct context_filter *f, const struct context_source *source, struct err *err) {
  f->adds_dockerfile = true;
  if (source->text && *source->text) {
    f->has_dockerfile = true;
    buf_add_str(&f->dockerfile, source->text);
    return 0;
  }
  int rc = read_outside(source, "", &f->dockerfile, err);
  f->has_dockerfile = rc > 0;
  return rc <= 0 ? rc : read_outside(source, IGNORE_FILE, &f->rules, err);
}

/* Returns 1 when it has an ignore file of its own, 0 when not, or -1. */
static int find_dockerfile(struct context_filter *f, const char *top, const char *dockerfile, struct err *err) {
  int rc = find_file(top, dockerfile, "", f->needed, err);
  if (rc == 0 && strcmp(dockerfile, "Dockerfile") == 0)
    rc = find_file(top, "dockerfile", "", f->needed, err);
  f->has_dockerfile = rc > 0;
  return rc < 0 ? -1 : find_file(top, dockerfile, IGNORE_FILE, f->needed + 2, err);
}

static int read_files(struct context_filter *f, const char *top, const struct context_source *source, struct err *err) {
  const char *dockerfile = context_dockerfile_name(source->dockerfile, source->text);
  bool is_added = (source->text && *source->text) || (strcmp(dockerfile, CONTEXT_ADDED_DOCKERFILE) == 0 && strstr(source->dockerfile, "../"));
  int rc = is_added ? read_added(f, source, err) : find_dockerfile(f, top, dockerfile, err);
  if (rc == 0)
    rc = find_file(top, "", IGNORE_FILE, f->needed + 2, err);
  if (rc > 0 && f->needed[3]) {
    char *path = xasprintf("%s/%s", top, f->needed[3]);
    rc = file_read(path, FILE_NO_LINK, &f->rules, err);
    free(path);
  }
  if (rc < 0)
    return -1;
  ignore_read(&f->ignore, buf_str(&f->rules), f->rules.len);
  return 0;
}

int context_filter_read(struct context_filter *ret, const struct context_source *source, struct err *err) {
  *ret = (struct context_filter){.rules = BUF_INIT(IGNORE_MAX), .dockerfile = BUF_INIT(DOCKERFILE_MAX)};
  char *top = realpath(source->folder, NULL);
  int rc = top ? read_files(ret, top[1] ? top : "", source, err) : err_errno(err, errno, "%s", source->folder);
  free(top);
  return rc;
}

void context_filter_free(struct context_filter *filter) {
  for (size_t i = 0; i < sizeof filter->needed / sizeof *filter->needed; i++)
    free(filter->needed[i]);
  ignore_free(&filter->ignore);
  buf_free(&filter->rules);
  buf_free(&filter->dockerfile);
  *filter = (struct context_filter){0};
}

bool context_filter_needs(const struct context_filter *filter, const char *path) {
  for (size_t i = 0; i < sizeof filter->needed / sizeof *filter->needed; i++)
    if (filter->needed[i] && context_path_is_within(filter->needed[i], path))
      return true;
  return false;
}

bool context_filter_takes(const struct context_filter *filter, const char *path, bool is_folder) {
  return context_filter_needs(filter, path) || !ignore_matches(&filter->ignore, path) ||
         (is_folder && ignore_may_differ_below(&filter->ignore, path));
}
