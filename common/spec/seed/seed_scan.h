/* Reads a directory tree into a manifest, without following symbolic links. Threads: any; blocks. */
#ifndef ORCA_COMMON_SPEC_SEED_SEED_SCAN_H
#define ORCA_COMMON_SPEC_SEED_SEED_SCAN_H

#include <limits.h>

#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"

/* Hashes up to `limit` bytes of `from`, and copies them to `to` unless that is -1. Returns -1 with errno. */
int seed_hash_copy(int from, int to, uint64_t limit, char out[65]);

/* Fills in the entry, whose path is set, for `name` in the directory `parent`. Its content is written to the buffer. A file whose inode, size and
 * ctime match its entry in `cache` (may be NULL) is not read. Returns -1 with errno. */
int seed_describe(int parent, const char *name, const struct seed_manifest *cache, struct seed_entry *entry, char content[PATH_MAX]);

/* Adds `name` and everything below it to the manifest, under `path`. Entries without read permission have the type SEED_UNREADABLE. */
int seed_scan(int parent, const char *name, const char *path, const struct seed_manifest *cache, struct seed_manifest *to, struct err *err);

#endif
