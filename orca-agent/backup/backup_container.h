/* The container in which restic runs: an empty image with the node's own programs, read-only, and nothing else of the node but the task's volumes
 * and the folder of one target. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_CONTAINER_H
#define ORCA_AGENT_BACKUP_BACKUP_CONTAINER_H

#include <jansson.h>

#include "orca-agent/backup/backup_context.h"
#include "proto/keeper.pb-c.h"

/* "orca-CLUSTER8-NODE-backup": one at a time on a node. */
void backup_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]);
/* Docker's name of the volume that a proof restores into. */
void backup_scratch_name(const struct agent_core *core, const Node__BackupVolume *volume, char out[AGENT_NAME_MAX]);

/* Returns the items of HostConfig.Mounts for the task's volumes, or NULL on failure. */
json_t *backup_container_volumes(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err);

struct backup_files { /* of this master, for a backup of the cluster */
  const char *node_toml, *key_dir, *storectl, *secret;
};
/* The body of POST /containers/create for STEP_START. NULL: err. */
json_t *backup_container_json(const struct backup_context *ctx, const Node__BackupTask *task, const Keeper__BackupStep *step,
                              const struct backup_files *files, struct err *err);
/* The same for STEP_CHECK_SQLITE: it has only the scratch volumes. */
json_t *backup_sqlite_container_json(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err);

#endif
