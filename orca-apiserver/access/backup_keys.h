/* The secrets that open the repositories of backups. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_KEYS_H
#define ORCA_APISERVER_BACKUP_KEYS_H

#include "orca-apiserver/state/cache.h"

/* The secret from which the passwords of the services' repositories are derived, in a scope of the apiserver's own. */
#define BACKUP_SECRETS ".backup"
#define BACKUP_PASSWORD "password"

/* The key that `orcactl backup key` shows: "ID-SECRET". It opens TARGET/_cluster/ID. */
#define BACKUP_CLUSTER_KEY "cluster-key"
#define BACKUP_KEY_ID_LEN 8

bool backup_has_cluster_key(const struct api_cache *cache);

#endif
