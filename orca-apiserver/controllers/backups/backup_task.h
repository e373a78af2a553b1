/* Makes the task for a node: volumes, repositories, and the secrets for them. Threads: pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_BACKUP_TASK_H
#define ORCA_APISERVER_BACKUP_TASK_H

#include "orca-apiserver/access/backup_keys.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/backups/backup_targets.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

/* Of the repository in each target: "shop/db", "_cluster/ID". */
int backup_repository_path(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *service,
                           char out[BACKUP_PATH_MAX], struct err *err);

struct backup_order {
  Node__BackupWork work;
  const char *project, *service, *node;
  const Model__Backup *backup;      /* NULL for a scan */
  const struct volume_group *group; /* the volumes that are held for it; NULL for a proof, a scan and the cluster */
  const struct api_smap *skipped;   /* of a scan: targets that are left out; else NULL */
};
/* The caller frees the message with backup_task_free(). NULL: *err. A scan may have no repository. */
Node__BackupTask *backup_task(const struct api_cache *cache, const struct keyring *ring, const struct backup_order *order, struct err *err);
void backup_task_free(Node__BackupTask *task); /* wipes its secrets; accepts NULL */

#endif
