#include "orca-agent/assets/asset_room.h"

#include <sys/stat.h>

#include "common/file_tree.h"

int64_t assets_stored_bytes(const char *dir, struct err *err) {
  FTS *tree = file_tree_open(dir, err);
  if (!tree)
    return -1;
  int64_t sum = 0;
  for (const FTSENT *e; sum >= 0 && (e = fts_read(tree));)
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
      sum = err_errno(err, e->fts_errno, "%s", e->fts_path);
    else if (e->fts_info == FTS_F && e->fts_level > 1)
      sum += e->fts_statp->st_size / (off_t)(e->fts_statp->st_nlink ? e->fts_statp->st_nlink : 1); /* each of its links is met */
  fts_close(tree);
  return sum;
}

int64_t asset_room(int64_t stored, int64_t promised) {
  int64_t left = ASSETS_BYTES_MAX - stored - promised;
  if (left >= ASSET_BYTES_MAX)
    return ASSET_BYTES_MAX;
  return promised || left < 0 ? 0 : left; /* the others may leave more than they were promised */
}
