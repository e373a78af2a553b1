/* Whose permissions an operation acts with, and who may see or cancel it. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_ACCESS_OPERATION_ACCESS_H
#define ORCA_APISERVER_ACCESS_OPERATION_ACCESS_H

#include "orca-apiserver/access/auth.h"

void operation_set_caller(Model__Operation *operation, const struct api_principal *who);
/* Returns the caller's current permissions. False: its token was deleted, has expired, or no longer permits the operation. */
bool operation_caller(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms, struct api_principal *ret);

/* A token must have access to all of the operation's projects. An operation without projects requires a token for all projects. */
bool operation_is_visible(const struct api_cache *cache, const Model__Operation *operation, const struct api_principal *who);
/* Returns the permission that starting or cancelling this kind of operation requires. */
enum api_permission operation_permission(const Model__Operation *operation);

#endif
