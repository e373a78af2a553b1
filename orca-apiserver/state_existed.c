#include "orca-apiserver/state_existed.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "common/file.h"

/* 1 or 0; -1: it can't be told. */
static int find_mark(const struct node_config *config, char path[PATH_MAX], struct err *err) {
  if (snprintf(path, PATH_MAX, "%s/" NODE_STATE_MARK, config->key_dir) >= PATH_MAX)
    return err_set(err, ERR_INVALID, "key_dir is too long");
  return access(path, F_OK) == 0 ? 1 : errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
}

int state_may_be_new(const struct node_config *config, struct err *err) {
  char path[PATH_MAX];
  bool etcd = config->store_backend == STORE_ETCD;
  int marked = find_mark(config, path, err);
  if (marked < 0)
    return -1;
  if (!marked && node_config_founds(config))
    return 0;
  return err_set(
      err, ERR_CONFLICT,
      "the store has no state%s%.100s, but this cluster was already initialized: refusing to initialize it again. Check [store] in node.toml. If the "
      "state is lost, restore it from a backup with `orcactl restore-cluster` or `orca-storectl snapshot restore`. See docs/cluster/recovery.md",
      etcd ? " in etcd under " : "", etcd ? config->store_prefix : "");
}

int state_mark_existed(const struct node_config *config, struct err *err) {
  static const char text[] = "This cluster has been initialized. While this file exists, orca-apiserver refuses to start with an empty store.\n";
  char path[PATH_MAX];
  int marked = find_mark(config, path, err);
  return marked < 0 ? -1 : marked ? 0 : file_write(path, text, sizeof text - 1, 0400, err);
}
