/* Replaces pointers of Git LFS in a checkout by their files, which the program git-lfs fetches. Threads: none. */
#ifndef ORCA_GIT_LFS_H
#define ORCA_GIT_LFS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

struct lfs_pointer {
  char oid[65];
  uint64_t size;
};
/* Returns false for a text that is no pointer. Pure. */
bool lfs_pointer_read(const char *text, struct lfs_pointer *ret);

struct lfs_file {
  char *path;    /* of the pointer, below "files" of the home */
  char blob[65]; /* that has the pointer */
  struct lfs_pointer pointer;
};
/* Fetches from the LFS server of `repo`, with the key in the file "key". The repository's `.lfsconfig` is not read: it could name any host. */
int lfs_write_files(const char *repo, const struct lfs_file *files, size_t count, struct err *err);

#endif
