/* `orca-agent snapshot WORK FROM ARGUMENT`, which runs in a snapshot's container. FROM and TO have a directory for each volume.
 *
 *   copy FROM TO          copies while the writers run; prints the size in bytes, the estimated duration of a pass in ms,
 *                         and 1 if a file system does not track changes, else 0
 *   finish FROM TO        copies the last changes while the writers are paused
 *   abandon FROM TO       empties TO, and prints a mark
 *   unchanged FROM MARK   checks that no file has changed since the mark
 *
 * Threads: a process of its own. */
#ifndef ORCA_AGENT_SNAPSHOTS_SNAPSHOT_TOOL_H
#define ORCA_AGENT_SNAPSHOTS_SNAPSHOT_TOOL_H

enum snapshot_tool_exit {
  SNAPSHOT_TOOL_OK = 0,
  SNAPSHOT_TOOL_CHANGED = 10, /* files may have changed meanwhile, so the copy is not consistent */
  SNAPSHOT_TOOL_NO_SPACE = 11
};

/* Returns the exit code. */
int snapshot_tool_main(const char *work, const char *from, const char *argument);

#endif
