#include "orcactl/infra/seed_index.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/loop.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/spec/seed/seed_document.h"
#include "common/spec/seed/seed_scan.h"

#define SETTLE_S 2     /* a file that is newer could change again without getting another ctime */
#define READ_COST 4096 /* of opening a file, in bytes */
#define WORTH_CACHING ((uint64_t)1 << 20)

/* Returns NULL if the user has no cache directory. */
static char *cache_path(const char *directory) {
  uint8_t digest[32];
  char name[65];
  crypto_sha256(directory, strlen(directory), digest);
  crypto_hex(digest, sizeof digest, name);

  const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
  if (cache && *cache)
    return xasprintf("%s/orca/seeds/%s", cache, name);
  return home && *home ? xasprintf("%s/.cache/orca/seeds/%s", home, name) : NULL;
}

/* The cache only saves time, so a failure to write it is not reported. */
static void update_cache(const char *path, const struct seed_manifest *manifest, const struct seed_manifest *cached, int64_t settled_ns) {
  int64_t newest_cached = 0;
  for (size_t i = 0; i < cached->count; i++)
    if (cached->entries[i].ctime_ns > newest_cached)
      newest_cached = cached->entries[i].ctime_ns;

  AUTO(seed_document_free) struct seed_document cache = {.header = pb_new(&model__seed_state__descriptor)};
  uint64_t saving = 0;
  for (size_t i = 0; i < manifest->count; i++) {
    const struct seed_entry *entry = &manifest->entries[i];
    if (entry->ctime_ns >= settled_ns)
      continue;

    seed_manifest_add(&cache.files, entry);
    if (entry->ctime_ns > newest_cached)
      saving += entry->size + READ_COST;
  }

  struct err err;
  AUTO_BUF struct buf encoded = BUF_INIT(SEED_DOCUMENT_MAX);
  AUTO_FREE char *parent = path_join(path, "..");
  if (saving < WORTH_CACHING || seed_document_encode(&cache, &encoded, &err) < 0)
    return;
  if (file_mkdir_p(parent, 0700, &err) == 0)
    file_write(path, encoded.data, encoded.len, 0600, &err);
}

int seed_index_scan(const char *directory, struct seed_manifest *manifest, struct err *err) {
  AUTO_FREE char *path = cache_path(directory);
  AUTO_CLOSE int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  AUTO(seed_document_free) struct seed_document cache = {0};
  bool has_cache = fd >= 0 && seed_document_read(fd, &cache, err) == 0;

  int64_t settled_ns = (time(NULL) - SETTLE_S) * NS_PER_SEC;
  AUTO_FREE char *top = xasprintf("%s/.", directory);
  if (seed_scan(AT_FDCWD, top, "", has_cache ? &cache.files : NULL, manifest, err) < 0)
    return err_context(err, "%.200s", directory);

  if (path)
    update_cache(path, manifest, &cache.files, settled_ns);
  return 0;
}
