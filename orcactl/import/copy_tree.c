#include "orcactl/import/copy_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

#define LISTED_MAX 100

/* Each returns -1 with errno. */
static int copy_content(const char *from, const char *to) {
  int in = open(from, O_RDONLY | O_CLOEXEC), out = in < 0 ? -1 : open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  ssize_t n = out < 0 ? -1 : 1;
  while (n > 0)
    n = sendfile(out, in, NULL, (size_t)1 << 30);
  int cause = errno;
  if (in >= 0)
    close(in);
  if (out >= 0 && close(out) < 0)
    return -1;
  errno = cause;
  return (int)n;
}

static int copy_link(const char *from, const char *to) {
  char target[PATH_MAX];
  ssize_t len = readlink(from, target, sizeof target - 1);
  if (len < 0)
    return -1;
  target[len] = 0;
  return symlink(target, to);
}

static int copy_owner_and_mode(const struct stat *st, const char *to) {
  if (geteuid() == 0 && lchown(to, st->st_uid, st->st_gid) < 0)
    return -1;
  return S_ISLNK(st->st_mode) ? 0 : chmod(to, st->st_mode & 07777);
}

static int copy_entry(const FTSENT *e, const char *to) {
  struct stat st;
  switch (e->fts_info) {
  case FTS_D:
    return mkdir(to, 0700) == 0 || (errno == EEXIST && lstat(to, &st) == 0 && S_ISDIR(st.st_mode)) ? 0 : -1;
  case FTS_DP:
    return copy_owner_and_mode(e->fts_statp, to);
  case FTS_F:
  case FTS_SL:
  case FTS_SLNONE:
    if ((unlink(to) < 0 && errno != ENOENT) || (e->fts_info == FTS_F ? copy_content(e->fts_accpath, to) : copy_link(e->fts_accpath, to)) < 0)
      return -1;
    return copy_owner_and_mode(e->fts_statp, to);
  case FTS_DEFAULT: /* a socket or the like, which the program that is stopped has left */
    return 0;
  default:
    errno = e->fts_errno ? e->fts_errno : ELOOP;
    return -1;
  }
}

static bool is_same_file(const struct stat *st, const char *path) {
  struct stat other;
  return stat(path, &other) == 0 && other.st_dev == st->st_dev && other.st_ino == st->st_ino;
}

int copy_tree(const char *from, const char *dir, const char *below, json_t *written, struct err *err) {
  FTS *walk = fts_open((char *const[]){PB_BORROW(from), NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
  int rc = walk ? 0 : err_errno(err, errno, "%s", from);
  char *top = xasprintf("%s/%s", dir, below);
  for (FTSENT *e; rc == 0 && (e = fts_read(walk));) {
    bool is_folder = e->fts_info == FTS_D || e->fts_info == FTS_DP, has_facts = is_folder || e->fts_info == FTS_F;
    char *path = xasprintf("%s%s", below, e->fts_path + strlen(from)), *to = xasprintf("%s/%s", dir, path);
    bool holds_copy = is_folder && e->fts_level && (is_same_file(e->fts_statp, dir) || is_same_file(e->fts_statp, top));
    /* What is in its place already stays: the Compose file is in the project's folder of the infra directory then. */
    if (holds_copy || (is_folder && strcmp(e->fts_name, ".git") == 0) || (has_facts && is_same_file(e->fts_statp, to)))
      fts_set(walk, e, FTS_SKIP);
    else if (copy_entry(e, to) < 0)
      rc = err_errno(err, errno, "%s cannot be copied", e->fts_path);
    else if (!is_folder && json_array_size(written) < LISTED_MAX)
      json_array_append_new(written, json_string(path));
    free(path);
    free(to);
  }
  free(top);
  if (walk)
    fts_close(walk);
  return rc;
}
