#include "orcactl/setup/key_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/bus.h"
#include "common/crypto/crypto.h"
#include "common/file.h"

#define OLD_PROXY "proxy.old" /* opens the certificates that the proxy has on disk, so that HTTPS goes on while it waits for a master */

static const char *const names[] = {"agent", "proxy", "keeper", "scheduler", "apiserver", "store", "admin"};
static const char *const suffixes[] = {".key", ".pub"};

static size_t name_count(const struct node_config *node) {
  return node->role == NODE_MASTER ? sizeof names / sizeof *names : 3;
}

/* key_files_lock() has checked that every path fits. */
static const char *path_of(const struct node_config *node, const char *name, const char *middle, const char *suffix, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/%s%s%s", node->key_dir, name, middle, suffix);
  return out;
}

static int remove_file(const char *path, struct err *err) {
  return unlink(path) == 0 || errno == ENOENT ? 0 : err_errno(err, errno, "delete %s", path);
}

static int remove_pair(const struct node_config *node, const char *name, struct err *err) {
  char path[PATH_MAX];
  return remove_file(path_of(node, name, "", ".key", path), err) < 0 ? -1 : remove_file(path_of(node, name, "", ".pub", path), err);
}

static int sync_folder(const struct node_config *node, struct err *err) {
  int fd = open(node->key_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int rc = fd < 0 || fsync(fd) < 0 ? err_errno(err, errno, "sync %s", node->key_dir) : 0;
  if (fd >= 0)
    close(fd);
  return rc;
}

int key_files_lock(const struct node_config *node, struct err *err) {
  if (snprintf(NULL, 0, "%s", node->key_dir) > 4000)
    return err_set(err, ERR_INVALID, "key_dir is too long");
  if (access(node->key_dir, W_OK) < 0 && errno == EACCES)
    return err_set(err, ERR_DENIED, "changing %s requires root: use sudo", node->key_dir);
  int fd = open(node->key_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0)
    return err_errno(err, errno, "%s", node->key_dir);
  if (flock(fd, LOCK_EX | LOCK_NB) == 0)
    return fd;
  int why = errno;
  close(fd);
  return why == EWOULDBLOCK ? err_set(err, ERR_CONFLICT, "another orcactl process is changing the keys in %s: wait for it to finish", node->key_dir)
                            : err_errno(err, why, "lock %s", node->key_dir);
}

bool key_files_are_switched(const struct node_config *node) {
  char path[PATH_MAX];
  return access(path_of(node, BUS_KEYS_SWITCHED, "", "", path), F_OK) == 0;
}

/* Saves the pair as `name`, for the user who has the present key of `daemon`. */
static int save_for(const struct node_config *node, const char *daemon, const char *name, const struct bus_key_pair *pair, struct err *err) {
  char path[PATH_MAX];
  struct stat present;
  if (stat(path_of(node, daemon, "", ".key", path), &present) < 0)
    return err_errno(err, errno, "%s", path);
  if (remove_pair(node, name, err) < 0 || bus_key_save(node->key_dir, name, pair, err) < 0)
    return -1;
  int fd = open(path_of(node, name, "", ".key", path), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
  int rc = fd < 0 || fchown(fd, present.st_uid, present.st_gid) < 0 || fsync(fd) < 0 ? err_errno(err, errno, "chown %s", path) : 0;
  if (fd >= 0)
    close(fd);
  return rc;
}

/* A link has the owner and the mode of the key. */
static int keep_old_proxy_key(const struct node_config *node, struct err *err) {
  char from[PATH_MAX], to[PATH_MAX];
  if (remove_pair(node, OLD_PROXY, err) < 0)
    return -1;
  for (size_t i = 0; i < 2; i++)
    if (link(path_of(node, "proxy", "", suffixes[i], from), path_of(node, OLD_PROXY, "", suffixes[i], to)) < 0)
      return err_errno(err, errno, "save %s as %s", from, to);
  return 0;
}

int key_files_make_next(const struct node_config *node, struct err *err) {
  for (size_t i = 0; i < name_count(node); i++) {
    char next[32];
    struct bus_key_pair pair;
    snprintf(next, sizeof next, "%s.next", names[i]);
    int rc = bus_key_new(&pair, err) < 0 ? -1 : save_for(node, names[i], next, &pair, err);
    crypto_wipe(&pair, sizeof pair);
    if (rc < 0)
      return -1;
  }
  return sync_folder(node, err);
}

int key_files_drop_next(const struct node_config *node, struct err *err) {
  for (size_t i = 0; i < name_count(node); i++) {
    char next[32];
    snprintf(next, sizeof next, "%s.next", names[i]);
    if (remove_pair(node, next, err) < 0)
      return -1;
  }
  return 0;
}

json_t *key_files_new_keys(const struct node_config *node, struct err *err) {
  json_t *keys = json_object();
  for (size_t i = 0; i < name_count(node); i++) {
    char name[32], key[BUS_KEY_LEN + 1];
    snprintf(name, sizeof name, "%s%s", names[i], key_files_are_switched(node) ? "" : ".next");
    if (bus_key_public(node->key_dir, name, key, err) < 0) {
      json_decref(keys);
      return NULL;
    }
    json_object_set_new(keys, names[i], json_string(key));
  }
  return keys;
}

int key_files_switch(const struct node_config *node, struct err *err) {
  char from[PATH_MAX], to[PATH_MAX];
  if (!key_files_are_switched(node) &&
      (keep_old_proxy_key(node, err) < 0 || file_write(path_of(node, BUS_KEYS_SWITCHED, "", "", to), "", 0, 0400, err) < 0))
    return -1;
  for (size_t i = 0; i < 2 * name_count(node); i++) {
    const char *name = names[i / 2], *suffix = suffixes[i % 2];
    if (rename(path_of(node, name, ".next", suffix, from), path_of(node, name, "", suffix, to)) < 0 && errno != ENOENT)
      return err_errno(err, errno, "rename %s", from);
  }
  return sync_folder(node, err);
}

int key_files_finish(const struct node_config *node, struct err *err) {
  char path[PATH_MAX];
  return remove_pair(node, OLD_PROXY, err) < 0 || remove_file(path_of(node, BUS_KEYS_SWITCHED, "", "", path), err) < 0 ? -1 : sync_folder(node, err);
}
