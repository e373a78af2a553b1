#include "orca-apiserver/rest/proxy_socket.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 1024

/* A new folder inherits the set-group-ID bit and the group of a shared RUN_DIR, but not the group's permissions. */
static int make_folder(const char *path, struct err *err) {
  struct stat st;
  if (mkdir(path, 0700) < 0)
    return errno == EEXIST ? 0 : err_errno(err, errno, "listen in %s", path);
  if (stat(path, &st) < 0 || ((st.st_mode & S_ISGID) && chmod(path, 02750) < 0))
    return err_errno(err, errno, "listen in %s", path);
  return 0;
}

/* shared: the folder's group may connect. */
static int check_folder(const char *path, bool *shared, struct err *err) {
  struct stat st;
  if (lstat(path, &st) < 0)
    return err_errno(err, errno, "listen in %s", path);
  if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & (S_IWGRP | S_IWOTH)))
    return err_set(err, ERR_DENIED,
                   "listen in %s: the directory is writable by other users or not owned by the API server: remove it, and run `systemd-tmpfiles "
                   "--create orca.conf`",
                   path);
  *shared = st.st_mode & S_ISGID;
  return 0;
}

int api_proxy_socket_listen(const char *path, struct err *err) {
  struct sockaddr_un at = {.sun_family = AF_UNIX};
  char folder[sizeof at.sun_path];
  const char *slash = strrchr(path, '/');
  bool shared = false;
  if (!slash || strlen(path) >= sizeof at.sun_path)
    return err_set(err, ERR_INVALID, "listen on %s: run_dir is too long", path);
  snprintf(folder, sizeof folder, "%.*s", (int)(slash - path), path);
  memcpy(at.sun_path, path, strlen(path) + 1);
  if (make_folder(folder, err) < 0 || check_folder(folder, &shared, err) < 0)
    return -1;
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 || (unlink(path) < 0 && errno != ENOENT) || bind(fd, (const struct sockaddr *)&at, sizeof at) < 0 ||
      chmod(path, shared ? 0660 : 0600) < 0 || listen(fd, BACKLOG) < 0) {
    err_errno(err, errno, "listen on %s", path);
    if (fd >= 0)
      close(fd);
    return -1;
  }
  return fd;
}
