/* Keeps a repeated or delayed deploy of the infra repository from undoing a user's later rollback. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H
#define ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H

#include <jansson.h>

#include "orca-apiserver/state/cache.h"

/* Returns a project of the deploy's body in which a user has rolled back since that time, or NULL. */
const char *push_find_rollback(const struct api_cache *cache, const json_t *body, int64_t since_ms);

/* Blocks the parts of such projects whose hashes are unknown, because a later commit may or may not contain what was rolled back. */
void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms);
/* Returns the name of a blocked part, or NULL. state may be NULL. */
const char *push_find_blocked(const Model__GitState *state);

#endif
