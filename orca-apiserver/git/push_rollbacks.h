/* Keeps a repeated or delayed deploy of the infra repository from undoing a user's later rollback. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H
#define ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H

#include <jansson.h>

#include "orca-apiserver/state/cache.h"

/* Returns the first project in the deploy request that had a manual rollback after since_ms, or NULL. */
const char *push_find_rollback(const struct api_cache *cache, const json_t *body, int64_t since_ms);

/* Blocks the unknown hashes in projects with a manual rollback after since_ms, because later commits may still have the bad change. */
void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms);
/* Returns the name of a blocked part, or NULL. state may be NULL. */
const char *push_find_blocked(const Model__GitState *state);

#endif
