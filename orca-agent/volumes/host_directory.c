#include "orca-agent/volumes/host_directory.h"

#include <errno.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/volume_record.h"
#include "orca-agent/host_path.h"
#include "orca-agent/volumes/mount_table.h"

#define MOUNT_TABLE_MAX ((size_t)16 << 20)

bool host_directory_is_copy_of(const Node__VolumeTask *task) {
  return strncmp(PB_STR(task->copy), VOLUME_HOST_COPY_PREFIX, strlen(VOLUME_HOST_COPY_PREFIX)) == 0;
}

static int check_replaceable(const char *path, struct err *err) {
  struct stat st;
  if (stat(path, &st) < 0)
    return err_errno(err, errno, "%s", path);
  if (!S_ISDIR(st.st_mode))
    return err_set(err, ERR_UNPROCESSABLE, "%.200s is not a directory: mount its parent, and list that in `host_paths`", path);

  AUTO_BUF struct buf table = BUF_INIT(MOUNT_TABLE_MAX);
  if (file_read("/proc/self/mountinfo", 0, &table, err) < 0)
    return -1;
  if (mount_table_has_mount_below(buf_str(&table), path))
    return err_set(err, ERR_UNPROCESSABLE, "%.200s contains a mount point: list only directories without one in `host_paths`", path);
  return 0;
}

int host_directory_resolve(const Node__VolumeTask *task, const Model__ClusterSpec *cluster, char out[PATH_MAX], struct err *err) {
  const char *path = task->definition ? spec_volume_option(task->definition, "device") : "";
  if (*path != '/')
    return err_set(err, ERR_NOT_FOUND, "no service mounts %s anymore: deploy the service again", PB_STR(task->volume));

  size_t existing;
  bool missing = task->kind == NODE__VOLUME_TASK_KIND__TASK_MIRROR && host_path_may_be_missing(path, cluster, out, &existing);
  if (!missing && host_path_resolve(path, cluster, out, err) < 0)
    return -1;
  if (host_path_find_link(out, err) != 0)
    return -1;
  if (strchr(out, ':')) /* the separator in Docker's Binds */
    return err_set(err, ERR_UNPROCESSABLE, "%.200s resolves to a path with a colon: rename that directory", path);

  return missing ? 0 : check_replaceable(out, err);
}

static int check_outside(const char *directory, const char *path, const char *what, struct err *err) {
  int contains = host_path_contains(directory, path, err);
  if (contains <= 0)
    return contains;

  return err_set(err, ERR_UNPROCESSABLE, "%.100s contains %s, which a restore would delete: move %.100s elsewhere, or change `host_paths`", directory,
                 what, path);
}

int host_directory_check_contents(const Node__VolumeTask *task, const Model__ClusterSpec *cluster, const char *docker_root, const char *state_dir,
                                  struct err *err) {
  char directory[PATH_MAX];
  if (host_directory_resolve(task, cluster, directory, err) < 0)
    return -1;

  if (check_outside(directory, docker_root, "Docker's data", err) < 0)
    return -1;
  if (check_outside(directory, state_dir, "orca's data", err) < 0)
    return -1;

  for (size_t i = 0; cluster->backup && i < cluster->backup->n_targets; i++)
    if (check_outside(directory, PB_STR(cluster->backup->targets[i]->path), "a backup target", err) < 0)
      return -1;
  return 0;
}
