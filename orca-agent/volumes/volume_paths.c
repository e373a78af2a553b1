#include "orca-agent/volumes/volume_paths.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static void close_keeping_errno(int fd) {
  int cause = errno;
  close(fd);
  errno = cause;
}

static int open_part(int parent, const char *name, bool make) {
  struct stat above;
  bool made = make && mkdirat(parent, name, 0700) == 0;
  if (make && !made && errno != EEXIST)
    return -1;
  int fd = openat(parent, name, FOLDER);
  if (fd >= 0 && made && (fstat(parent, &above) < 0 || fchown(fd, above.st_uid, above.st_gid) < 0 || fchmod(fd, above.st_mode & 07777) < 0)) {
    close_keeping_errno(fd);
    return -1;
  }
  return fd;
}

int volume_open_folder(int top, const char *path, size_t len, bool make) {
  int fd = openat(top, ".", FOLDER);
  for (size_t at = 0, part; fd >= 0 && at < len; at += part + 1) {
    char name[NAME_MAX + 1];
    part = strcspn(path + at, "/");
    snprintf(name, sizeof name, "%.*s", (int)part, path + at);
    errno = part > NAME_MAX ? ENAMETOOLONG : EINVAL;
    int next = part > NAME_MAX || strcmp(name, "..") == 0 ? -1 : open_part(fd, name, make);
    close_keeping_errno(fd);
    fd = next;
  }
  return fd;
}

int volume_open_parent(int top, const char *path, bool make, const char **ret_name) {
  const char *slash = strrchr(path, '/');
  *ret_name = slash ? slash + 1 : *path ? path : ".";
  return volume_open_folder(top, path, slash ? (size_t)(slash - path) : 0, make);
}
