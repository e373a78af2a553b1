#include "orca-agent/logs/rotate.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEP ((size_t)16 << 20) /* bytes of one call of sendfile() */

static bool is_rotated(const char *path) {
  const char *dot = strrchr(path, '.');
  return dot && dot[1] && !dot[1 + strspn(dot + 1, "0123456789")];
}

static void move_old(const char *path, unsigned keep) {
  char from[PATH_MAX], to[PATH_MAX];
  for (unsigned n = keep; n > 1; n--) {
    snprintf(from, sizeof from, "%s.%u", path, n - 1);
    snprintf(to, sizeof to, "%s.%u", path, n);
    rename(from, to); /* there may be fewer */
  }
}

/* To the end, which may move meanwhile. */
static int copy(int from, int to) {
  for (;;) {
    ssize_t n = sendfile(to, from, NULL, STEP);
    if (n == 0)
      return 0;
    if (n < 0 && errno != EINTR)
      return -1;
  }
}

static int rotate(const char *path, int file, const struct stat *st, unsigned keep, struct err *err) {
  char first[PATH_MAX];
  move_old(path, keep);
  snprintf(first, sizeof first, "%s.1", path);
  int old = open(first, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, st->st_mode & 0777);
  int rc =
      old < 0 || fchown(old, st->st_uid, st->st_gid) < 0 || copy(file, old) < 0 || ftruncate(file, 0) < 0 ? err_errno(err, errno, "%s", first) : 0;
  if (old >= 0)
    close(old);
  if (rc < 0) /* a full disk: the file stays whole */
    unlink(first);
  return rc;
}

int rotate_files(const char *pattern, uint64_t max_size, unsigned keep, struct err *err) {
  glob_t found = {0};
  int rc = glob(pattern, GLOB_NOSORT, NULL, &found) == GLOB_NOSPACE ? err_set(err, ERR_MEMORY, "out of memory for %s", pattern) : 0;
  for (size_t i = 0; i < found.gl_pathc && rc == 0; i++) {
    const char *path = found.gl_pathv[i];
    struct stat st;
    int file = strlen(path) > PATH_MAX - 16 || is_rotated(path) ? -1 : open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file >= 0 && fstat(file, &st) == 0 && S_ISREG(st.st_mode) && (uint64_t)st.st_size > max_size)
      rc = rotate(path, file, &st, keep, err);
    if (file >= 0)
      close(file);
  }
  globfree(&found);
  return rc;
}

int rotate_main(int argc, char **argv) {
  struct err err;
  int code = 0;
  for (int i = 3; i < argc; i++)
    if (rotate_files(argv[i], strtoull(argv[1], NULL, 10), (unsigned)strtoul(argv[2], NULL, 10), &err) < 0) {
      fprintf(stderr, "%s\n", err.msg);
      code = 1;
    }
  return code;
}
