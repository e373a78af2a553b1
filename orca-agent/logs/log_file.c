#include "orca-agent/logs/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILES_MAX 1000u /* [logs] max_files */
#define TRIES 5u        /* Docker may rotate while files are looked for */

/* number 0: the newest. */
static void path_of(const struct log_file *f, unsigned number, char out[PATH_MAX]) {
  if (number)
    snprintf(out, PATH_MAX, "%s.%u", f->path, number);
  else
    snprintf(out, PATH_MAX, "%s", f->path);
}

static bool is_at(const struct log_file *f, unsigned number, const struct stat *file) {
  char path[PATH_MAX];
  struct stat st;
  path_of(f, number, path);
  return stat(path, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

static bool exists(const struct log_file *f, unsigned number) {
  char path[PATH_MAX];
  struct stat st;
  path_of(f, number, path);
  return stat(path, &st) == 0;
}

static int open_number(const struct log_file *f, unsigned number) {
  char path[PATH_MAX];
  path_of(f, number, path);
  return open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
}

int log_file_open(struct log_file *f, const char *docker_root, const char *container, struct err *err) {
  *f = (struct log_file){.fd = -1};
  if (snprintf(f->path, sizeof f->path, "%s/containers/%s/local-logs/container.log", docker_root, container) >= (int)sizeof f->path)
    return err_set(err, ERR_INVALID, "%.100s…: the path is too long", docker_root);
  for (unsigned tries = 0; tries < TRIES; tries++) {
    unsigned oldest = 0;
    while (oldest < FILES_MAX && exists(f, oldest + 1))
      oldest++;
    f->fd = open_number(f, oldest);
    if (f->fd < 0 && errno != ENOENT)
      break;
    if (f->fd >= 0 && !exists(f, oldest + 1))
      return 0;
    log_file_close(f);
  }
  return err_errno(err, errno, "%s", f->path);
}

void log_file_close(struct log_file *f) {
  if (f->fd >= 0)
    close(f->fd);
  f->fd = -1;
  f->at = 0;
}

/* Goes on with the file that Docker began after this one. Returns 1, 0 when it isn't there yet, -1 when it can't be known. */
static int open_next(struct log_file *f, const struct stat *this_file) {
  unsigned number = 1, missing = 0;
  while (number < FILES_MAX && missing < 2 && !is_at(f, number, this_file)) /* while Docker renames them, one number is missing */
    missing = exists(f, number++) ? 0 : missing + 1;
  if (missing == 2 || number == FILES_MAX)
    return this_file->st_nlink ? 0 : -1;
  int next = open_number(f, number - 1);
  if (next < 0)
    return 0;
  if (!is_at(f, number, this_file)) { /* renamed meanwhile: what was opened may be a later one */
    close(next);
    return 0;
  }
  close(f->fd);
  f->fd = next;
  f->at = 0;
  return 1;
}

ssize_t log_file_read(struct log_file *f, void *to, size_t size, size_t rest, struct err *err) {
  struct stat st;
  bool rotated = false;
  for (;;) {
    ssize_t n = pread(f->fd, to, size, f->at);
    if (n > 0)
      f->at += n;
    if (n > 0)
      return n;
    if (n < 0 || fstat(f->fd, &st) < 0)
      return err_errno(err, errno, "%s", f->path);
    if (st.st_size < f->at)
      return err_set(err, ERR_NOT_FOUND, "%s was truncated", f->path);
    if (!rotated) {
      if (is_at(f, 0, &st) || !exists(f, 0))
        return 0;
      rotated = true; /* its last lines may have come after the read above */
      continue;
    }
    int next = rest ? -1 : open_next(f, &st);
    if (next < 0)
      return err_set(err, ERR_NOT_FOUND, "%s: files were rotated away", f->path);
    if (!next)
      return 0;
    rotated = false;
  }
}
