#include "orca-apiserver/controllers/volumes/move_images.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/volumes/move_revisions.h"

enum prefetch_state move_images_step(struct prefetches *images, const struct volume_group *move) {
  AUTO(move_revisions_fini) struct move_revisions revisions = move_revisions_of(images->ctx->cache, move);
  AUTO_FREE struct prefetch *list = xcalloc(revisions.count + 1, sizeof *list);
  for (size_t i = 0; i < revisions.count; i++)
    list[i] = (struct prefetch){revisions.list[i], PB_STR(move->operation->node)};

  return prefetches_step(images, list, revisions.count);
}
