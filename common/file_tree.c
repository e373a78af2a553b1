#include "common/file_tree.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

FTS *file_tree_open(const char *folder, struct err *err) {
  char root[PATH_MAX]; /* fts_open() copies it */
  snprintf(root, sizeof root, "%s", folder);
  char *const roots[] = {root, NULL};
  FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_COMFOLLOW, NULL);
  if (!tree)
    err_errno(err, errno, "%s", folder);
  return tree;
}
