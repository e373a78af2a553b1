#include "orca-agent/helpers/wasm/code_cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

#define UNFINISHED "unfinished"

static bool is_seen_by_module(const struct wasm_options *o) {
  char cache[PATH_MAX], folder[PATH_MAX];
  if (!realpath(o->cache, cache))
    return true;
  for (const char *const *one = o->folders; one && *one; one++) {
    size_t len = realpath(*one, folder) ? strlen(folder) : 0;
    if (len <= 1 || (strncmp(cache, folder, len) == 0 && (!cache[len] || cache[len] == '/')))
      return true;
  }
  return false;
}

/* Of all that the code depends on. wasmtime itself refuses code for another processor. */
static void make_name(const uint8_t *binary, size_t len, const struct wasm_options *o, char out[65]) {
  struct crypto_sha256 hash;
  uint8_t digest[32];
  char settings[100];
  snprintf(settings, sizeof settings, WASMTIME_VERSION " %" PRIu64 " %d", o->memory, o->fuel != 0);
  crypto_sha256_start(&hash);
  crypto_sha256_add(&hash, settings, strlen(settings) + 1);
  crypto_sha256_add(&hash, binary, len);
  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
}

struct code_cache code_cache_open(const uint8_t *binary, size_t len, const struct wasm_options *o) {
  struct code_cache cache = {.folder = -1};
  if (!o->cache || len < CODE_CACHE_MODULE_MIN || is_seen_by_module(o))
    return cache;
  make_name(binary, len, o, cache.name);
  cache.folder = open(o->cache, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  while (cache.folder >= 0 && flock(cache.folder, LOCK_EX) < 0)
    if (errno != EINTR)
      code_cache_close(&cache);
  return cache;
}

void code_cache_close(struct code_cache *cache) {
  if (cache->folder >= 0)
    close(cache->folder);
  cache->folder = -1;
}

int code_cache_get(const struct code_cache *cache) {
  int fd = cache->folder < 0 ? -1 : openat(cache->folder, cache->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (fd >= 0)
    futimens(fd, NULL); /* marks it as used */
  return fd;
}

static bool is_older(const struct stat *a, const struct stat *b) {
  return a->st_mtim.tv_sec != b->st_mtim.tv_sec ? a->st_mtim.tv_sec < b->st_mtim.tv_sec : a->st_mtim.tv_nsec < b->st_mtim.tv_nsec;
}

/* Deletes the oldest of the other modules if they leave no room for this one. Returns whether it did. */
static bool delete_oldest(const struct code_cache *cache, DIR *dir) {
  struct stat oldest = {0}, st;
  char name[65] = "";
  size_t count = 0;
  rewinddir(dir);
  for (const struct dirent *e; (e = readdir(dir));) {
    if (strlen(e->d_name) != 64 || strcmp(e->d_name, cache->name) == 0 || fstatat(cache->folder, e->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
      continue;
    if (!count++ || is_older(&st, &oldest)) {
      oldest = st;
      memcpy(name, e->d_name, sizeof name);
    }
  }
  return count >= CODE_CACHE_FILES && unlinkat(cache->folder, name, 0) == 0;
}

static void make_room(const struct code_cache *cache) {
  int fd = openat(cache->folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  DIR *dir = fd < 0 ? NULL : fdopendir(fd);
  while (dir && delete_oldest(cache, dir))
    continue;
  if (dir)
    closedir(dir);
  else if (fd >= 0)
    close(fd);
}

/* The file is whole on disk before it has its name: wasmtime does not notice damaged code. */
static int copy_in(const struct code_cache *cache, int from) {
  int fd = openat(cache->folder, UNFINISHED, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
  ssize_t n = fd < 0 ? -1 : 1;
  for (off_t at = 0; n > 0;)
    n = sendfile(fd, from, &at, (size_t)1 << 30);
  int rc = n == 0 && fsync(fd) == 0 ? renameat(cache->folder, UNFINISHED, cache->folder, cache->name) : -1, saved = errno;
  if (fd >= 0)
    close(fd);
  errno = saved;
  return rc;
}

void code_cache_put(const struct code_cache *cache, int compiled) {
  if (cache->folder < 0)
    return;
  make_room(cache);
  if (copy_in(cache, compiled) == 0)
    return;
  fprintf(stderr, "orca-wasm: failed to cache the compiled module; it will be recompiled on the next start: %s\n", strerror(errno));
  unlinkat(cache->folder, UNFINISHED, 0);
}
