/* The state that the modules of this directory share. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_CONTEXT_H
#define ORCA_AGENT_BACKUP_BACKUP_CONTEXT_H

#include "orca-agent/context.h"

struct backup_context {
  struct agent_context *agent;
  struct volume_context *volumes;
  struct exec_context *exec;
  struct snapshot_context *snapshots;

  struct backup_relay *relay;
  struct image_backup *image_backup;
  struct snapshot *snapshot; /* of the current task; NULL: none */
};

#endif
