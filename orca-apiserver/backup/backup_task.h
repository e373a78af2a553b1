/* Turns a record /backups/… into the order for an agent: which node, volumes, repositories, and the secrets for them.
 * Threads: pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_BACKUP_TASK_H
#define ORCA_APISERVER_BACKUP_TASK_H

#include "orca-apiserver/rest/api.h"
#include "proto/node.pb-c.h"

/* The secret from which the passwords of the services' repositories are derived, in a scope of the apiserver's own. */
#define BACKUP_SECRETS ".backup"
#define BACKUP_PASSWORD "password"

/* The key that `orcactl backup key` shows: "ID-SECRET". It opens TARGET/_cluster/ID. */
#define BACKUP_CLUSTER_KEY "cluster-key"
#define BACKUP_KEY_ID_LEN 8

bool backup_is_cluster(const Model__Backup *backup);
/* What is to be done with a backup: restore before verify; returns false when nothing is. */
bool backup_open_work(const Model__Backup *backup, Node__BackupWork *ret);
/* The node that does it. "": none is known; *err says why. */
const char *backup_node(const struct api_cache *cache, const Model__Backup *backup, Node__BackupWork work, struct err *err);
/* The caller frees the message, which contains secrets. NULL: *err. */
Node__RunBackup *backup_task(const struct api *api, const Model__Backup *backup, Node__BackupWork work, const char *node, struct err *err);

#endif
