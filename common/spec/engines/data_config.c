#include "common/spec/engines/data_config.h"

#include <fnmatch.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/postgres_version.h"

static bool matches_any(const char *path, const char *const *patterns) {
  for (; *patterns; patterns++)
    if (fnmatch(*patterns, path, FNM_LEADING_DIR) == 0)
      return true;
  return false;
}

static bool holds_config(const struct data_mount *mount, const char *family, const char *file) {
  static const char *const read_by_mysql[] = {"/etc/mysql", "/etc/my.cnf", "/etc/my.cnf.d", NULL};
  if (file && postgres_path_is_within(file, mount->target))
    return true;
  return strcmp(family, "mysql") == 0 && matches_any(mount->target, read_by_mysql);
}

/* Servers that keep their data in the container can share the excluded mounts. Redis often runs that way, as a cache. */
static bool can_hold_data(const struct data_mount *mount, const char *family, const char *file) {
  static const char *const excluded[] = {"/etc",     "/run",   "/var/run", "/tmp",  "/dev",  "/sys", "/docker-entrypoint-initdb.d", "*/log", "*/logs",
                                         "*backup*", "*dump*", "*cert*",   "*/ssl", "*/tls", NULL};
  static const char *const of_redis[] = {"*data*", "/var/lib", NULL};

  if (!mount->is_writable || matches_any(mount->target, excluded))
    return false;
  if (mount->is_host_path && holds_config(mount, family, file))
    return false;
  return strcmp(family, "redis") != 0 || matches_any(mount->target, of_redis);
}

static uint32_t add_text(uint32_t checksum, const char *text) {
  return crypto_crc32c(checksum, text, strlen(text) + 1);
}

/* Uploaded files count by their content. */
static uint32_t mount_checksum(const struct data_mount *mount) {
  uint32_t checksum = add_text(0, mount->target);
  if (!mount->bind || !mount->bind->n_files)
    return add_text(add_text(checksum, mount->source), mount->subpath);

  for (size_t i = 0; i < mount->bind->n_files; i++)
    checksum = add_text(checksum, PB_STR(mount->bind->files[i]->sha256));
  return checksum;
}

/* A volume with the same name can be another copy, for example that of another member. Callers can check that for only one mount. */
static bool identifies_better(const struct data_mount *a, const struct data_mount *b) {
  if (a->is_host_path != b->is_host_path)
    return b->is_host_path;
  if (a->is_shared != b->is_shared)
    return b->is_shared;
  return strcmp(a->target, b->target) < 0;
}

bool data_config_find(const Model__ServiceSpec *spec, const char *family, const char *file, struct data_config *ret) {
  struct data_mount best = {0};
  uint32_t config = 0, storage = 0; /* sums, so that the order of mounts does not matter */
  bool is_mounted = false, all_shared = true;

  for (size_t i = 0; i < spec->n_volumes + spec->n_mounts; i++) {
    struct data_mount mount = data_mount_at(spec, i);
    if (holds_config(&mount, family, file)) {
      config += mount_checksum(&mount);
      is_mounted = true;
    }
    if (!can_hold_data(&mount, family, file))
      continue;

    storage += mount_checksum(&mount);
    all_shared &= mount.is_shared;
    if (!best.target || identifies_better(&mount, &best))
      best = mount;
  }
  if (!best.target || (!file && !is_mounted))
    return false;

  if (!is_mounted)
    config = add_text(0, PB_STR(spec->image));
  config = add_text(add_text(config, PB_STR(file)), best.target);

  best.is_shared = all_shared;
  *ret = (struct data_config){best, config + storage - mount_checksum(&best)};
  return true;
}
