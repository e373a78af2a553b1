/* Reads /proc/PID/mountinfo. Threads: pure functions. */
#ifndef ORCA_AGENT_BACKUP_MOUNT_TABLE_H
#define ORCA_AGENT_BACKUP_MOUNT_TABLE_H

#include <stdbool.h>

/* Whether the path, which need not exist, is on another file system than "/". Links in it are not followed. */
bool mount_table_is_mounted(const char *mountinfo, const char *path);
/* Returns whether a file system is mounted strictly below the resolved path. */
bool mount_table_has_mount_below(const char *mountinfo, const char *path);

#endif
