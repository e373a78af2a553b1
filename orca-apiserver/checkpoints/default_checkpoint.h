/* Decides whether the checkpoint before a failed deploy is still a safe default for a rollback. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_DEFAULT_CHECKPOINT_H
#define ORCA_APISERVER_CHECKPOINTS_DEFAULT_CHECKPOINT_H

#include "orca-apiserver/state/cache.h"

/* Returns why `client` must choose between `latest` and the checkpoint that it follows, or NULL. The caller frees it. */
char *checkpoint_default_problem(const struct api_cache *cache, const Model__Checkpoint *latest, const char *client);

#endif
