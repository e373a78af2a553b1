/* Who may run or see an entry of commands.toml, and whose permissions it acts with. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_ACCESS_COMMAND_ACCESS_H
#define ORCA_APISERVER_ACCESS_COMMAND_ACCESS_H

#include "orca-apiserver/access/auth.h"

bool command_is_visible(const struct api_cache *cache, const Model__InfraCommand *command, const struct api_principal *who);
/* Requires the permissions of the corresponding route. Fails with ERR_DENIED. */
int command_check_permission(const struct api_cache *cache, const Model__InfraCommand *command, const struct api_principal *who, struct err *err);

void command_set_caller(Model__CommandRun *run, const struct api_principal *who);
/* Returns the caller's current permissions. False: its token was deleted, has expired, or no longer permits the entry. */
bool command_caller(const struct api_cache *cache, const Model__CommandRun *run, int64_t now_ms, struct api_principal *ret);

#endif
