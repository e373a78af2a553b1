#include "orca-agent/assets/asset_room.h"

#include <errno.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

int64_t assets_stored_bytes(const char *dir, struct err *err) {
  char root[PATH_MAX];
  snprintf(root, sizeof root, "%s", dir);
  char *const roots[] = {root, NULL};
  FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_COMFOLLOW, NULL);
  if (!tree)
    return err_errno(err, errno, "%s", dir);
  int64_t sum = 0;
  for (const FTSENT *e; sum >= 0 && (e = fts_read(tree));)
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
      sum = err_errno(err, e->fts_errno, "%s", e->fts_path);
    else if (e->fts_info == FTS_F && e->fts_level > 1)
      sum += e->fts_statp->st_size;
  fts_close(tree);
  return sum;
}

int64_t asset_room(int64_t stored, int64_t promised) {
  int64_t left = ASSETS_BYTES_MAX - stored - promised;
  if (left >= ASSET_BYTES_MAX)
    return ASSET_BYTES_MAX;
  return promised || left < 0 ? 0 : left; /* the others may leave more than they were promised */
}
