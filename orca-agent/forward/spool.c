#include "orca-agent/forward/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"

static void path_of(const struct spool *s, uint64_t number, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/%020" PRIu64, s->dir, number);
}

int spool_open(struct spool *s, const char *dir, struct err *err) {
  *s = (struct spool){.first = UINT64_MAX};
  if (snprintf(s->dir, sizeof s->dir, "%s", dir) >= (int)sizeof s->dir)
    return err_set(err, ERR_INVALID, "%.100s…: the path is too long", dir);
  if (mkdir(dir, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", dir);
  DIR *list = opendir(dir);
  if (!list)
    return err_errno(err, errno, "%s", dir);
  for (struct dirent *e; (e = readdir(list));) {
    struct stat st;
    if (strlen(e->d_name) != 20 || strspn(e->d_name, "0123456789") != 20 || fstatat(dirfd(list), e->d_name, &st, 0) < 0)
      continue;
    uint64_t number = strtoull(e->d_name, NULL, 10);
    s->first = number < s->first ? number : s->first;
    s->next = number >= s->next ? number + 1 : s->next;
    s->bytes += (uint64_t)st.st_size;
  }
  closedir(list);
  if (s->first == UINT64_MAX)
    s->first = s->next = 0;
  return 0;
}

int spool_add(struct spool *s, const struct buf *body, uint64_t limit, struct err *err) {
  char path[PATH_MAX];
  if (s->bytes + body->len > limit)
    return err_set(err, ERR_NO_SPACE, "the disk buffer is full");
  path_of(s, s->next, path);
  if (file_write_unsynced(path, body->data, body->len, 0600, err) < 0)
    return -1;
  s->next++;
  s->bytes += body->len;
  return 0;
}

int spool_read(const struct spool *s, struct buf *to, struct err *err) {
  char path[PATH_MAX];
  path_of(s, s->first, path);
  return file_read(path, 0, to, err);
}

void spool_remove(struct spool *s) {
  char path[PATH_MAX];
  struct stat st;
  path_of(s, s->first++, path);
  uint64_t size = stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
  unlink(path);
  s->bytes -= size < s->bytes ? size : s->bytes;
  if (s->first == s->next)
    s->bytes = 0;
}
