#include "common/logs/request_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"

struct listing { /* numbers of files; 0: there is none */
  int64_t oldest, newest;
  int64_t next; /* the lowest above `place` */
  bool has_place;
  size_t count;
};

static struct listing list_files(DIR *dir, int64_t place) {
  struct listing l = {0};
  for (const struct dirent *entry; (entry = readdir(dir));) {
    char *end;
    int64_t number = strtoll(entry->d_name, &end, 10);
    if (*end || number <= 0 || number >= INT64_MAX - 1)
      continue;
    l.count++;
    l.has_place |= number == place;
    if (!l.oldest || number < l.oldest)
      l.oldest = number;
    if (number > l.newest)
      l.newest = number;
    if (number > place && (!l.next || number < l.next))
      l.next = number;
  }
  return l;
}

static const char *name_of(int64_t number, char out[24]) {
  snprintf(out, 24, "%" PRId64, number);
  return out;
}

static const char *folder_of(const char *run_dir, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/requests", run_dir);
  return out;
}

/* ---- writing ---- */

void request_files_add_line(struct buf *lines, int64_t ns, const char *service, const char *text, size_t len) {
  buf_printf(lines, "%" PRId64 " %s ", ns, service);
  buf_add(lines, text, len);
}

/* -1 with errno. */
static int open_newest(DIR *dir, int64_t now_ns) {
  const int flags = O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
  struct listing l = list_files(dir, 0);
  struct stat st;
  char name[24];
  if (l.count && fstatat(dirfd(dir), name_of(l.newest, name), &st, AT_SYMLINK_NOFOLLOW) == 0 && (size_t)st.st_size < REQUEST_FILE_SIZE)
    return openat(dirfd(dir), name, flags);
  if (l.count >= REQUEST_FILES_MAX && unlinkat(dirfd(dir), name_of(l.oldest, name), 0) < 0 && errno != ENOENT)
    return -1;
  int fd = openat(dirfd(dir), name_of(now_ns > l.newest ? now_ns : l.newest + 1, name), flags | O_CREAT, 0640);
  if (fd < 0 || fchmod(fd, 0640) == 0) /* whatever the umask: the agent is another user of the group */
    return fd;
  close(fd);
  return -1;
}

int request_files_append(const char *run_dir, const struct buf *lines, int64_t now_ns, struct err *err) {
  char path[PATH_MAX];
  if (mkdir(folder_of(run_dir, path), 0750) == 0 ? chmod(path, 0750) < 0 : errno != EEXIST)
    return err_errno(err, errno, "%.200s", path);
  DIR *dir = file_open_dir(AT_FDCWD, path);
  int fd = dir ? open_newest(dir, now_ns) : -1;
  int rc = fd < 0 || file_write_all(fd, lines->data, lines->len) < 0 ? err_errno(err, errno, "%.200s", path) : 0;
  if (fd >= 0)
    close(fd);
  if (dir)
    closedir(dir);
  return rc;
}

/* ---- reading ---- */

/* Returns how many bytes of whole lines follow the offset, or -1 with errno. */
static ssize_t read_lines(DIR *dir, int64_t number, uint32_t offset, uint8_t data[REQUEST_READ_MAX]) {
  char name[24];
  int fd = openat(dirfd(dir), name_of(number, name), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  ssize_t n = fd < 0 ? -1 : pread(fd, data, REQUEST_READ_MAX, offset);
  if (fd >= 0)
    close(fd);
  const uint8_t *last = n > 0 ? memrchr(data, '\n', (size_t)n) : NULL;
  return n < 0 ? -1 : last ? last + 1 - data : 0;
}

int request_files_read(const char *run_dir, struct log_mark *place, struct buf *lines, struct err *err) {
  char path[PATH_MAX];
  uint8_t data[REQUEST_READ_MAX];
  DIR *dir = file_open_dir(AT_FDCWD, folder_of(run_dir, path));
  if (!dir)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%.200s", path);
  struct listing l = list_files(dir, place->ns);
  struct log_mark from = *place;
  ssize_t n = l.has_place ? read_lines(dir, from.ns, from.count, data) : 0;
  int64_t next = l.has_place ? l.next : l.oldest; /* without the place's file, all that are there are newer, whatever the clock has done */
  while (n == 0 && next) {
    from = (struct log_mark){.ns = next};
    n = read_lines(dir, next, 0, data);
    rewinddir(dir);
    next = list_files(dir, next).next;
  }
  int rc = n < 0 ? err_errno(err, errno, "%.200s", path) : n && place->ns && !l.has_place && l.count >= REQUEST_FILES_MAX;
  closedir(dir);
  if (n > 0) {
    buf_add(lines, data, (size_t)n);
    *place = (struct log_mark){.ns = from.ns, .count = from.count + (uint32_t)n};
  }
  return rc;
}

static bool parse_line(const uint8_t *line, size_t len, struct request_line *ret) {
  char start[160], number[20];
  int used = 0;
  size_t n = len < sizeof start - 1 ? len : sizeof start - 1;
  memcpy(start, line, n);
  start[n] = 0;
  if (sscanf(start, "%19[0-9] %63[^/ ]/%63[^ ]%n", number, ret->project, ret->service, &used) != 3 || start[used] != ' ')
    return false;
  ret->ns = strtoll(number, NULL, 10);
  ret->text = line + used + 1;
  ret->len = len - (size_t)used - 1;
  return ret->ns > 0;
}

bool request_files_next_line(const struct buf *lines, size_t *at, struct request_line *ret) {
  for (const uint8_t *end; *at < lines->len && (end = memchr(lines->data + *at, '\n', lines->len - *at));) {
    const uint8_t *line = lines->data + *at;
    *at = (size_t)(end + 1 - lines->data);
    if (parse_line(line, (size_t)(end - line), ret))
      return true;
  }
  return false;
}
