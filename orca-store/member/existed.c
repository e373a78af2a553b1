#include "orca-store/member/existed.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"

static int path_of(const char *dir, const char *name, char out[PATH_MAX], struct err *err) {
  return snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX ? 0 : err_set(err, ERR_INVALID, "path too long: %s", dir);
}

/* 1 or 0; -1: the folder can't be read. */
static int has_segment(const char *dir, struct err *err) {
  char path[PATH_MAX];
  if (path_of(dir, "log", path, err) < 0)
    return -1;
  DIR *log = opendir(path);
  if (!log)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
  bool found = false;
  for (const struct dirent *entry; !found && (entry = readdir(log));) {
    const char *dot = strrchr(entry->d_name, '.');
    found = dot && strcmp(dot, ".log") == 0;
  }
  closedir(log);
  return found;
}

int existed_check(const struct node_config *config, const char *dir, struct err *err) {
  char mark[PATH_MAX];
  int has_log = path_of(config->key_dir, NODE_STORE_MARK, mark, err) < 0 ? -1 : has_segment(dir, err);
  if (has_log)
    return has_log < 0 ? -1 : 0;
  if (access(mark, F_OK) < 0)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", mark);
  return err_set(err, ERR_CONFLICT,
                 "%.90s has no log, but this store was initialized before: refusing to start empty. Check that its disk is mounted. If other masters "
                 "remain, run `orcactl master rm %.63s` on one, purge orca here, and rejoin with `orcactl token create --join --master`. If this was "
                 "the only master, use `orcactl restore-cluster`. See docs/cluster/recovery.md",
                 dir, config->name);
}

int existed_mark(const struct node_config *config, struct err *err) {
  static const char text[] = "The store of this node has had a log. While this file exists, orca-store does not start without one.\n";
  char folder[PATH_MAX], mark[PATH_MAX];
  if (path_of(config->key_dir, NODE_STORE_MARK_DIR, folder, err) < 0 || path_of(config->key_dir, NODE_STORE_MARK, mark, err) < 0)
    return -1;
  if (access(mark, F_OK) == 0)
    return 0;
  if (mkdir(folder, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s must be a directory that orca-store can write to", folder);
  return file_write(mark, text, sizeof text - 1, 0600, err) < 0 ? err_context(err, "orca-store must be able to write to %s", folder) : 0;
}

int existed_forget(const struct node_config *config, struct err *err) {
  char mark[PATH_MAX];
  if (path_of(config->key_dir, NODE_STORE_MARK, mark, err) < 0)
    return -1;
  return access(mark, F_OK) < 0 || unlink(mark) == 0 ? 0 : err_errno(err, errno, "%s", mark);
}
