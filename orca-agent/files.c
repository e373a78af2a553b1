#include "orca-agent/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/daemon/daemon.h"
#include "common/file.h"
#include "orca-agent/host_path.h"
#include "orca-agent/trash.h"

#define MAX_FILES 10000u

struct files {
  char dir[PATH_MAX / 2];
  int lock_fd; /* two agents with one state folder would act as the same node */
};

static int make_dir(const char *path, mode_t mode, struct err *err) {
  if (mkdir(path, mode) == 0 || errno == EEXIST)
    return 0;
  return err_errno(err, errno, "mkdir %s", path);
}

static int path_join(char out[PATH_MAX], struct err *err, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static int path_join(char out[PATH_MAX], struct err *err, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  int n = vsnprintf(out, PATH_MAX, fmt, ap);
  va_end(ap);
  return n < 0 || n >= PATH_MAX ? err_set(err, ERR_TOO_LARGE, "a path is too long") : 0;
}

struct files *files_open(const char *state_dir, struct err *err) {
  struct files *f = xcalloc(1, sizeof *f);
  char real[PATH_MAX], path[PATH_MAX];
  /* Docker binds by absolute path. */
  if ((mkdir(state_dir, 0755) < 0 && errno != EEXIST) || !realpath(state_dir, real)) {
    err_errno(err, errno, "state_dir %s", state_dir);
    free(f);
    return NULL;
  }
  f->lock_fd = -1;
  if (snprintf(f->dir, sizeof f->dir, "%s/agent", real) >= (int)sizeof f->dir || make_dir(f->dir, 0711, err) < 0 ||
      path_join(path, err, "%s/content", f->dir) < 0 || make_dir(path, 0700, err) < 0 || path_join(path, err, "%s/mounts", f->dir) < 0 ||
      make_dir(path, 0711, err) < 0 || path_join(path, err, "%s/lock", f->dir) < 0 || (f->lock_fd = daemon_lock(path, f->dir, "agent", err)) < 0) {
    files_close(f);
    return NULL;
  }
  return f;
}

void files_close(struct files *f) {
  if (f && f->lock_fd >= 0)
    close(f->lock_fd);
  free(f);
}

const char *files_dir(const struct files *f) {
  return f->dir;
}

static bool sha_valid(const char *sha256) {
  return strlen(sha256) == 64 && strspn(sha256, "0123456789abcdef") == 64;
}

bool files_have(const struct files *f, const char *sha256) {
  char path[PATH_MAX];
  struct stat st;
  if (!sha_valid(sha256) || path_join(path, NULL, "%s/content/%s", f->dir, sha256) < 0 || stat(path, &st) < 0 || !S_ISREG(st.st_mode))
    return false;
  utimensat(AT_FDCWD, path, NULL, AT_SYMLINK_NOFOLLOW); /* marks it as used: the caller is about to copy it */
  return true;
}

static bool has_hash(const void *data, size_t len, const char *sha256) {
  uint8_t digest[32];
  char hex[65];
  crypto_sha256(data, len, digest);
  crypto_hex(digest, sizeof digest, hex);
  return strcmp(hex, sha256) == 0;
}

int files_put(struct files *f, const char *sha256, const void *content, size_t len, struct err *err) {
  char path[PATH_MAX];
  if (!sha_valid(sha256) || len > FILES_MAX)
    return err_set(err, ERR_INVALID, "a file is too large, or its name is not a SHA-256 digest");
  if (!has_hash(content, len, sha256))
    return err_set(err, ERR_CORRUPT, "the content of %.12s… does not match its digest", sha256);
  if (path_join(path, err, "%s/content/%s", f->dir, sha256) < 0)
    return -1;
  return file_write_unsynced(path, content, len, 0600, err);
}

static int read_content(const struct files *f, const char *sha256, struct buf *to, struct err *err) {
  char path[PATH_MAX];
  if (!sha_valid(sha256))
    return err_set(err, ERR_INVALID, "a file name is not a SHA-256 digest");
  if (path_join(path, err, "%s/content/%s", f->dir, sha256) < 0 || file_read(path, FILE_NO_LINK, to, err) < 0)
    return -1;
  if (has_hash(buf_str(to), to->len, sha256))
    return 0;
  unlink(path); /* damaged on disk: it will be fetched again */
  return err_set(err, ERR_CORRUPT, "the stored content of %.12s… is corrupt", sha256);
}

/* Returns whether the path stays below its mount: it is relative, without empty parts, "." or "..". */
static bool relative_valid(const char *path) {
  if (strlen(path) >= 1024)
    return false;
  for (const char *p = path;;) {
    size_t len = strcspn(p, "/");
    if (len == 0 || len > 255 || (len == 1 && p[0] == '.') || (len == 2 && p[0] == '.' && p[1] == '.'))
      return false;
    if (!p[len])
      return true;
    p += len + 1;
  }
}

static int make_parents(const char *root, const char *relative, struct err *err) {
  char path[PATH_MAX];
  for (const char *slash = strchr(relative, '/'); slash; slash = strchr(slash + 1, '/'))
    if (path_join(path, err, "%s/%.*s", root, (int)(slash - relative), relative) < 0 || make_dir(path, 0755, err) < 0)
      return -1;
  return 0;
}

static bool is_single(const Model__Mount *mount) {
  return mount->n_files && !*PB_STR(mount->files[0]->path) && !mount->files[0]->folder;
}

int files_join(const struct files *f, Model__MountFile *const *entries, size_t count, const char *path, mode_t mode, char sha256[65],
               struct err *err) {
  struct crypto_sha256 hash;
  uint8_t digest[32];
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600), rc = 0;
  if (fd < 0)
    return err_errno(err, errno, "create %s", path);
  crypto_sha256_start(&hash);
  for (size_t n = 0; rc == 0 && n < count && (!n || entries[n]->has_part); n++) {
    struct buf content = BUF_INIT(FILES_MAX);
    if (PB_GET(entries[n], part, 0) != n || strcmp(PB_STR(entries[n]->path), PB_STR(entries[0]->path)) != 0)
      rc = err_set(err, ERR_INVALID, "file parts are out of order");
    else if ((rc = read_content(f, PB_STR(entries[n]->sha256), &content, err)) == 0 && file_write_all(fd, content.data, content.len) < 0)
      rc = err_errno(err, errno, "write %s", path);
    if (sha256)
      crypto_sha256_add(&hash, buf_str(&content), content.len);
    buf_free(&content);
  }
  crypto_sha256_end(&hash, digest);
  if (sha256)
    crypto_hex(digest, sizeof digest, sha256);
  if (rc == 0 && fchmod(fd, mode) < 0)
    rc = err_errno(err, errno, "chmod %s", path);
  if (close(fd) < 0 && rc == 0)
    rc = err_errno(err, errno, "close %s", path);
  if (rc < 0)
    unlink(path);
  return rc;
}

static int make_folders(const char *root, const char *relative, struct err *err) {
  char path[PATH_MAX];
  return make_parents(root, relative, err) < 0 || path_join(path, err, "%s/%s", root, relative) < 0 ? -1 : make_dir(path, 0755, err);
}

/* Of a link only the folders above it are made. */
static int lay_one(struct files *f, const char *root, const Model__Mount *mount, size_t n, struct err *err) {
  char path[PATH_MAX];
  const Model__MountFile *file = mount->files[n];
  const char *relative = is_single(mount) ? "file" : PB_STR(file->path);
  if ((n && file->has_part) || (file->folder && !*relative))
    return 0;
  if (!relative_valid(relative))
    return err_set(err, ERR_INVALID, "mount %s: a file path escapes the mount", PB_STR(mount->target));
  if (file->folder)
    return make_folders(root, relative, err);
  if (make_parents(root, relative, err) < 0 || path_join(path, err, "%s/%s", root, relative) < 0)
    return -1;
  return file->link ? 0 : files_join(f, mount->files + n, mount->n_files - n, path, PB_GET(file, mode, 0644) & 0777, NULL, err);
}

/* Docker can't make the mount point of a volume in a folder that is mounted read-only. */
static int make_mount_points(const char *root, const Model__ServiceSpec *spec, const Model__Mount *mount, struct err *err) {
  size_t len = strlen(PB_STR(mount->target));
  for (size_t n = 0; !is_single(mount) && n < spec->n_volumes + spec->n_mounts; n++) {
    const Model__Mount *inner = n < spec->n_volumes ? NULL : spec->mounts[n - spec->n_volumes];
    const char *target = PB_STR(inner ? inner->target : spec->volumes[n]->target);
    bool is_folder = !inner || (inner->n_files && !is_single(inner));
    if (is_folder && strncmp(target, PB_STR(mount->target), len) == 0 && target[len] == '/' && relative_valid(target + len + 1) &&
        make_folders(root, target + len + 1, err) < 0)
      return -1;
  }
  return 0;
}

/* Links come last, so that nothing is written through one. Each takes a name that nothing has, in a folder that was made before. */
static int lay_links(const char *root, const Model__Mount *mount, struct err *err) {
  char path[PATH_MAX];
  for (size_t n = 0; n < mount->n_files; n++) {
    const Model__MountFile *file = mount->files[n];
    if (!file->link)
      continue;
    if (is_single(mount) || file->has_part || file->folder)
      return err_set(err, ERR_INVALID, "a symbolic link entry has conflicting attributes");
    if (path_join(path, err, "%s/%s", root, PB_STR(file->path)) < 0)
      return -1;
    if (symlink(file->link, path) < 0)
      return err_errno(err, errno, "link %s", path);
  }
  return 0;
}

int files_scratch(const struct files *f, const char *container, const char *name, char out[PATH_MAX], struct err *err) {
  if (path_join(out, err, "%s/mounts/%s", f->dir, container) < 0 || make_dir(out, 0711, err) < 0 ||
      path_join(out, err, "%s/mounts/%s/%s", f->dir, container, name) < 0)
    return -1;
  trash_put(f->dir, out);
  return 0;
}

int files_lay(struct files *f, const char *container, const Model__ServiceSpec *spec, size_t index, struct err *err) {
  const Model__Mount *mount = spec->mounts[index];
  char name[24], root[PATH_MAX];
  if (mount->n_files > MAX_FILES)
    return err_set(err, ERR_TOO_LARGE, "mount %s: more than %u files", PB_STR(mount->target), MAX_FILES);
  snprintf(name, sizeof name, "%zu", index);
  int rc = files_scratch(f, container, name, root, err) < 0 ? -1 : make_dir(root, 0755, err);
  for (size_t n = 0; rc == 0 && n < mount->n_files; n++)
    rc = lay_one(f, root, mount, n, err);
  if (rc < 0 || make_mount_points(root, spec, mount, err) < 0 || lay_links(root, mount, err) < 0)
    return err_context(err, "mount %s", PB_STR(mount->target));
  return 0;
}

int files_source(const struct files *f, const char *container, size_t index, const Model__Mount *mount, const Model__ClusterSpec *cluster,
                 char out[PATH_MAX], struct err *err) {
  if (mount->n_files)
    return path_join(out, err, is_single(mount) ? "%s/mounts/%s/%zu/file" : "%s/mounts/%s/%zu", f->dir, container, index);
  const char *source = PB_STR(mount->source);
  if (source[0] != '/')
    return err_set(err, ERR_UNPROCESSABLE, "mount %s: \"%s\" is not an absolute path, and no files were uploaded for it", PB_STR(mount->target),
                   source);
  return host_path_resolve(source, cluster, out, err) < 0 ? err_context(err, "mount %s", PB_STR(mount->target)) : 0;
}

/* Containers write it as another user; only the agent can reach it on the node. The link tells files_sweep() that the container needs it. */
int files_compiled(struct files *f, const char *container, const char *project, const char *service, char out[PATH_MAX], struct err *err) {
  char path[PATH_MAX];
  if (path_join(path, err, "%s/compiled", f->dir) < 0 || make_dir(path, 0700, err) < 0 ||
      path_join(path, err, "%s/mounts/%s", f->dir, container) < 0 || make_dir(path, 0711, err) < 0 ||
      path_join(out, err, "%s/compiled/%s.%s", f->dir, project, service) < 0 || make_dir(out, 0777, err) < 0 ||
      path_join(path, err, "%s/mounts/%s/compiled", f->dir, container) < 0)
    return -1;
  if (chmod(out, 0777) < 0 || (symlink(out, path) < 0 && errno != EEXIST))
    return err_errno(err, errno, "%s", out);
  return 0;
}

void files_drop(struct files *f, const char *container) {
  char path[PATH_MAX];
  if (*container && !strchr(container, '/') && container[0] != '.' && path_join(path, NULL, "%s/mounts/%s", f->dir, container) == 0)
    trash_put(f->dir, path);
}

static void sweep_mounts(struct files *f, bool (*known)(void *arg, const char *container), void *arg) {
  char path[PATH_MAX];
  DIR *dir = path_join(path, NULL, "%s/mounts", f->dir) < 0 ? NULL : opendir(path);
  if (!dir)
    return;
  for (struct dirent *e; (e = readdir(dir));) {
    if (e->d_name[0] == '.')
      continue;
    if (path_join(path, NULL, "%s/compiled", e->d_name) == 0)
      utimensat(dirfd(dir), path, NULL, 0); /* marks the folder that the link leads to as used */
    if (!known(arg, e->d_name))
      files_drop(f, e->d_name);
  }
  closedir(dir);
}

static void sweep_content(struct files *f, int64_t now_s) {
  char path[PATH_MAX];
  DIR *dir = path_join(path, NULL, "%s/content", f->dir) < 0 ? NULL : opendir(path);
  struct stat st;
  if (!dir)
    return;
  for (struct dirent *e; (e = readdir(dir));)
    if (fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) && st.st_mtim.tv_sec < now_s - FILES_UNUSED_S)
      unlinkat(dirfd(dir), e->d_name, 0);
  closedir(dir);
}

static void sweep_compiled(struct files *f, int64_t now_s) {
  char path[PATH_MAX];
  DIR *dir = path_join(path, NULL, "%s/compiled", f->dir) < 0 ? NULL : opendir(path);
  struct stat st;
  if (!dir)
    return;
  for (struct dirent *e; (e = readdir(dir));)
    if (e->d_name[0] != '.' && fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_mtim.tv_sec < now_s - FILES_COMPILED_UNUSED_S &&
        path_join(path, NULL, "%s/compiled/%s", f->dir, e->d_name) == 0)
      trash_put(f->dir, path);
  closedir(dir);
}

void files_sweep(struct files *f, bool (*known)(void *arg, const char *container), void *arg, int64_t now_s) {
  sweep_mounts(f, known, arg);
  sweep_content(f, now_s);
  sweep_compiled(f, now_s);
}
