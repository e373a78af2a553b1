#include "orca-apiserver/helpers/git/links.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/file_tree.h"

bool link_stays_inside(const char *target, unsigned depth) {
  if (*target == '/')
    return false;
  for (size_t len; *target; target += len + strspn(target + len, "/")) {
    len = strcspn(target, "/");
    if (len == 2 && strncmp(target, "..", 2) == 0) {
      if (depth-- == 0)
        return false;
    } else if (len != 1 || *target != '.') {
      depth = 0; /* the name may be a link to the top */
    }
  }
  return true;
}

static int check_one(const FTSENT *e, size_t skip, struct err *err) {
  char target[PATH_MAX];
  if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
    return err_errno(err, e->fts_errno, "%s", e->fts_path);
  if (e->fts_info != FTS_SL && e->fts_info != FTS_SLNONE)
    return 0;
  ssize_t len = readlink(e->fts_path, target, sizeof target - 1);
  if (len < 0)
    return err_errno(err, errno, "%s", e->fts_path);
  target[len] = 0;
  if (link_stays_inside(target, (unsigned)e->fts_level - 1))
    return 0;
  return err_set(err, ERR_UNPROCESSABLE,
                 "the symlink %.200s may point outside the repository, which is not allowed without a Dockerfile: remove it, or add a Dockerfile",
                 e->fts_path + skip);
}

int links_check(const char *folder, struct err *err) {
  FTS *tree = file_tree_open(folder, err);
  if (!tree)
    return -1;
  int rc = 0;
  for (const FTSENT *e; rc == 0 && (errno = 0, e = fts_read(tree));)
    rc = check_one(e, strlen(folder) + 1, err);
  if (rc == 0 && errno)
    rc = err_errno(err, errno, "%s", folder);
  fts_close(tree);
  return rc;
}
