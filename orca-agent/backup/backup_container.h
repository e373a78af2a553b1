/* The container in which restic runs: an empty image with the node's own programs, read-only, and nothing else of the node but the volumes and the
 * folders of local targets. Threads: pure, but for looking at which of the node's folders exist. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_CONTAINER_H
#define ORCA_AGENT_BACKUP_BACKUP_CONTAINER_H

#include <jansson.h>

#include "orca-agent/core/core.h"
#include "proto/node.pb-c.h"

/* "orca-CLUSTER8-NODE-backup": one at a time on a node. */
void backup_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]);
/* Docker's name of the volume that the task reads or writes: its own, the one that a restore goes to, or a scratch volume of a proof. */
void backup_volume_name(const struct agent_core *core, const Node__RunBackup *task, const Node__BackupVolume *volume, char out[AGENT_NAME_MAX]);
struct backup_files { /* of this master, for a backup of the cluster */
  const char *node_toml, *key_dir, *storectl;
};
/* The body of POST /containers/create. */
json_t *backup_container_json(const struct agent_core *core, const Node__RunBackup *task, const struct backup_files *files);

/* Environment of a restic command: the repository, its password and keys. Ends with NULL. */
#define BACKUP_ENV_MAX 10u
void backup_environment(const Node__RunBackup *task, size_t repository, char *env[BACKUP_ENV_MAX]);
void backup_environment_free(char *env[BACKUP_ENV_MAX]);

#endif
