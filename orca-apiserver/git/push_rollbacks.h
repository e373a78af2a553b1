/* Keeps a deploy of the infra repository from undoing a user's later rollback. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H
#define ORCA_APISERVER_GIT_PUSH_ROLLBACKS_H

#include <jansson.h>

#include "common/err.h"
#include "orca-apiserver/state/cache.h"

/* Returns PROJECT/NAME of a service in the state's running deploy whose code or data was rolled back after since_ms, or NULL. */
const char *push_find_rollback(const struct api_cache *cache, const Model__GitState *state, int64_t since_ms);
/* Sets the error for a rolled back or blocked part, and returns -1. */
int push_refuse_for_rollback(const char *part, struct err *err);

/* Blocks the changed parts with a manual rollback after since_ms, because later commits may still have the bad change. */
void push_block_rolled_back(const struct api_cache *cache, Model__GitState *state, int64_t since_ms);
/* Blocks the manually rolled back services that a commit would deploy again only because a secret value has changed. */
void push_block_secret_changes(const struct api_cache *cache, Model__GitState *state, const json_t *hashes);
/* Lifts the blocks of the parts whose specs a commit changes again. A block without a hash gets this commit's. */
void push_lift_blocks(Model__GitState *state, const json_t *hashes);
/* Returns whether the project has a blocked part. part: PROJECT or PROJECT/NAME. */
bool push_project_is_blocked(const Model__GitState *state, const char *part);
/* Replaces a commit's hashes in blocked projects with the stored ones, so that these parts count as unchanged. */
void push_keep_blocked_projects(Model__GitState *state, json_t *hashes);
/* Returns the name of a blocked part, or NULL. state may be NULL. */
const char *push_find_blocked(const Model__GitState *state);

#endif
