#include "common/spec/seed/seed_scan.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/loop.h"
#include "common/crypto/crypto.h"
#include "common/file.h"

struct scan {
  const struct seed_manifest *cache;
  struct seed_manifest *manifest;
  char path[PATH_MAX], content[PATH_MAX];
};

int seed_hash_copy(int from, int to, uint64_t limit, char out[65]) {
  uint8_t piece[1 << 16], digest[32];
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);

  while (limit) {
    ssize_t n = read(from, piece, limit < sizeof piece ? limit : sizeof piece);
    if (n < 0)
      return -1;
    if (!n)
      break;
    if (to >= 0 && file_write_all(to, piece, (size_t)n) < 0)
      return -1;
    crypto_sha256_add(&hash, piece, (size_t)n);
    limit -= (uint64_t)n;
  }

  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
  return 0;
}

static int hash_file(int parent, const char *name, const struct seed_manifest *cache, const struct seed_entry *entry, char out[65]) {
  const struct seed_entry *cached = cache ? seed_manifest_find(cache, entry->path) : NULL;
  if (cached && cached->type == SEED_FILE && cached->inode == entry->inode && cached->size == entry->size && cached->ctime_ns == entry->ctime_ns) {
    memcpy(out, cached->content, 65);
    return 0;
  }

  AUTO_CLOSE int fd = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  return fd < 0 ? -1 : seed_hash_copy(fd, -1, entry->size, out);
}

int seed_describe(int parent, const char *name, const struct seed_manifest *cache, struct seed_entry *entry, char content[PATH_MAX]) {
  struct stat st;
  *content = 0;
  *entry = (struct seed_entry){.path = entry->path, .content = content};
  if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
    return errno == ENOENT ? 0 : -1;

  entry->mode = st.st_mode & 07777;
  entry->uid = st.st_uid;
  entry->gid = st.st_gid;
  entry->size = (uint64_t)st.st_size;
  entry->inode = st.st_ino;
  entry->ctime_ns = st.st_ctim.tv_sec * NS_PER_SEC + st.st_ctim.tv_nsec;

  if (S_ISREG(st.st_mode)) {
    entry->type = SEED_FILE;
    return hash_file(parent, name, cache, entry, content);
  }
  if (!S_ISLNK(st.st_mode)) {
    entry->type = S_ISDIR(st.st_mode) ? SEED_DIRECTORY : SEED_SPECIAL;
    return 0;
  }

  ssize_t len = readlinkat(parent, name, content, PATH_MAX - 1);
  if (len < 0)
    return -1;
  content[len] = 0;
  entry->type = SEED_LINK;
  return 0;
}

static int scan_entry(struct scan *scan, int parent, const char *name);

static int scan_children(struct scan *scan, DIR *directory) {
  size_t len = strlen(scan->path);
  if (len)
    scan->path[len++] = '/';

  for (;;) {
    errno = 0;
    const struct dirent *child = readdir(directory);
    if (!child)
      return errno ? -1 : 0;
    if (strcmp(child->d_name, ".") == 0 || strcmp(child->d_name, "..") == 0 || (!len && seed_path_is_reserved(child->d_name)))
      continue;

    size_t size = strlen(child->d_name) + 1;
    if (len + size >= sizeof scan->path) {
      errno = ENAMETOOLONG;
      return -1;
    }
    memcpy(scan->path + len, child->d_name, size);
    if (scan_entry(scan, dirfd(directory), child->d_name) < 0)
      return -1;
  }
}

static int skip_entry(struct scan *scan) {
  if (errno != EACCES)
    return errno == ENOENT ? 0 : -1;

  seed_manifest_add_copy(scan->manifest, &(struct seed_entry){.path = scan->path, .content = "", .type = SEED_UNREADABLE});
  return 0;
}

static int scan_entry(struct scan *scan, int parent, const char *name) {
  struct seed_entry entry = {.path = scan->path};
  if (seed_describe(parent, name, scan->cache, &entry, scan->content) < 0)
    return skip_entry(scan);
  if (entry.type == SEED_ABSENT)
    return 0;
  if (entry.type != SEED_DIRECTORY) {
    seed_manifest_add_copy(scan->manifest, &entry);
    return 0;
  }

  DIR *directory = file_open_dir(parent, name);
  if (!directory)
    return skip_entry(scan);

  seed_manifest_add_copy(scan->manifest, &entry);
  int rc = scan_children(scan, directory);
  closedir(directory);
  return rc;
}

int seed_scan(int parent, const char *name, const char *path, const struct seed_manifest *cache, struct seed_manifest *to, struct err *err) {
  struct scan scan = {.cache = cache, .manifest = to};
  snprintf(scan.path, sizeof scan.path - 1, "%s", path);
  if (scan_entry(&scan, parent, name) < 0)
    return err_errno(err, errno, "%.200s", scan.path);

  seed_manifest_sort(to);
  return 0;
}
