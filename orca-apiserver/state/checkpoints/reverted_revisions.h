/* Detects that a service has returned from a revision to an earlier one. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_STATE_CHECKPOINTS_REVERTED_REVISIONS_H
#define ORCA_APISERVER_STATE_CHECKPOINTS_REVERTED_REVISIONS_H

#include "orca-apiserver/state/cache.h"

/* Returns whether the service was rolled back past this revision, even if a redeploy, an edit or an image update has followed. */
bool revision_was_reverted(const struct api_cache *cache, const Model__Service *service, uint64_t number);

#endif
