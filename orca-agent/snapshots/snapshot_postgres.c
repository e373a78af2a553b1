#include "orca-agent/snapshots/snapshot_postgres.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"

#define SUPPORTS_ROLLBACK "supports-rollback" /* a file that the member image creates */

static bool has_file(const char *volume, const char *name) {
  struct stat st;
  AUTO_FREE char *path = xasprintf("%s/%s", volume, name);
  return lstat(path, &st) == 0;
}

static int remove_entry(const char *volume, const char *name, struct err *err) {
  AUTO_FREE char *path = xasprintf("%s/%s", volume, name);
  if (has_file(volume, name) && file_remove_tree(path) < 0)
    return err_errno(err, errno, "removing %s", path);
  return 0;
}

static int put_marker(const char *volume, const char *name, struct err *err) {
  if (remove_entry(volume, name, err) < 0)
    return -1;

  AUTO_FREE char *path = xasprintf("%s/%s", volume, name);
  AUTO_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  return fd < 0 ? err_errno(err, errno, "creating %s", path) : 0;
}

int snapshot_postgres_seal(const char *volume, struct err *err) {
  if (!has_file(volume, "data/global/pg_control") || has_file(volume, "data/standby.signal") || has_file(volume, "data/backup_label"))
    return err_set(err, ERR_CONFLICT, "the PostgreSQL member is not the primary: retry when `orcactl db status` shows one");

  if (remove_entry(volume, "etcd", err) < 0)
    return -1;
  return put_marker(volume, SNAPSHOT_POSTGRES_ONLY_COPY, err);
}

int snapshot_postgres_check_image(const char *volume, struct err *err) {
  if (has_file(volume, SUPPORTS_ROLLBACK))
    return 0;

  return err_set(err, ERR_UNSUPPORTED,
                 "the PostgreSQL member image is too old to roll back data: follow \"Update the member image\" in the PostgreSQL reference before "
                 "you enable checkpoints");
}

/* The request is a file in place of etcd's directory. An image that does not understand it cannot start, and so cannot damage the archive. */
int snapshot_postgres_request_rollback(const char *volume, struct err *err) {
  if (!has_file(volume, "data")) /* Docker sets the owner of a volume only while it is empty */
    return remove_entry(volume, "etcd", err);

  return put_marker(volume, "etcd", err);
}

int snapshot_postgres_finish_restore(const char *volume, struct err *err) {
  if (!has_file(volume, SUPPORTS_ROLLBACK))
    return 0;
  if (remove_entry(volume, SNAPSHOT_POSTGRES_ONLY_COPY, err) < 0)
    return -1;
  if (put_marker(volume, "from-backup", err) < 0)
    return -1;

  return snapshot_postgres_request_rollback(volume, err);
}
