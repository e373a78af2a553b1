/* Blocks the external servers that production's variables and secrets point to. Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEW_EGRESS_H
#define ORCA_APISERVER_PREVIEW_EGRESS_H

#include "orca-apiserver/access/secrets.h"

/* Adds the project's external servers as keys, "HOST" or "HOST:PORT". The caller clears the map, also after an error. */
int preview_find_servers(const struct api_cache *cache, const struct keyring *keyring, const char *project, struct api_smap *servers,
                         struct err *err);

/* Returns whether "HOST" or "HOST:PORT" names the service from within its project. */
bool preview_is_name_of(const Model__ServiceSpec *spec, const char *server);

/* Denies the servers to the copy, except those that its own rules or its parent's allow. Both may be NULL. */
void preview_deny_servers(Model__ServiceSpec *copy, const Model__PreviewRules *rules, const Model__PreviewRules *inherited,
                          const struct api_smap *servers);

/* Fails for a preview of an earlier release that can reach such servers. New code, such as a migration, must not run in it. */
int preview_check_isolated(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview, struct err *err);

/* Fails if the preview would get a mounted .env file, whose servers are unknown, without permission to reach all servers. */
int preview_check_env_files(const struct api_cache *cache, const Model__Preview *preview, struct err *err);

#endif
