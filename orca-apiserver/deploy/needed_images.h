/* Which of a node's images and volumes are needed: for the agent's removal of unused ones. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_NEEDED_IMAGES_H
#define ORCA_APISERVER_NEEDED_IMAGES_H

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* Needed are the images of revisions in use, of those that a rollback returns to, and of deleted services that `orcactl undo` can bring back; and the
 * copies of all volumes but those that no spec has named for VOLUME_UNUSED_MS. The caller frees the lists of *ret. */
void needed_images(const struct api_cache *cache, const Node__FindNeeded *what, int64_t now_ms, Node__Needed *ret);

#endif
