/* Keeps a deploy of the infra repository from undoing a user's later rollback. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H
#define ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H

#include "common/err.h"
#include "orca-apiserver/state/cache.h"

/* Returns PROJECT/NAME of a service in the state's running deploy whose project had a manual rollback after since_ms, or NULL. */
const char *push_find_rollback(const struct api_cache *cache, const Model__GitState *state, int64_t since_ms);
/* Sets the error for a rolled back or blocked part, and returns -1. */
int push_refuse_for_rollback(const char *part, struct err *err);

/* Blocks the unknown hashes in projects with a manual rollback after since_ms, because later commits may still have the bad change. */
void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms);
/* Returns the name of a blocked part, or NULL. state may be NULL. */
const char *push_find_blocked(const Model__GitState *state);

#endif
