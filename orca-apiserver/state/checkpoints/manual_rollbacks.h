/* Finds a user's rollbacks, which take precedence over every deploy in the project that was requested earlier.
 * Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_STATE_CHECKPOINTS_MANUAL_ROLLBACKS_H
#define ORCA_APISERVER_STATE_CHECKPOINTS_MANUAL_ROLLBACKS_H

#include "orca-apiserver/state/cache.h"

#define AUTOMATIC_ROLLBACK_ACTOR "[orca]" /* Deploy.by of a rollback that no user requested; no token or user can have this name */

/* Returns whether a rollback, with or without data, began or took effect in the project after since_ms. */
bool manual_rollback_since(const struct api_cache *cache, const char *project, int64_t since_ms);

#endif
