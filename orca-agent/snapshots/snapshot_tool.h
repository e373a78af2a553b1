/* `orca-agent snapshot WORK FROM ARGUMENT`, which runs in a snapshot's container. FROM and TO have a directory for each volume.
 *
 *   copy FROM TO          copies while the writers run; prints the size in bytes, the estimated duration of a pass in ms,
 *                         1 if a file system does not track changes (else 0), and the size of the largest database
 *   copy-to-disk FROM TO  the same, for a copy that will be sealed
 *   finish FROM TO        copies the last changes while the writers are paused
 *   seal FROM TO          prepares the copies of databases (snapshot_postgres.h), and flushes TO
 *   seal-for-rollback …   also checks that the databases could be rolled back
 *   restore FROM TO       copies a snapshot for a rollback, and flushes TO
 *   finish-restore - TO   prepares the restored backup of a PostgreSQL member, and flushes TO
 *   fits FROM BYTES       checks that FROM's disk has space for so many bytes; 0: for another copy of FROM
 *   watch FROM SECONDS    fails as soon as FROM's disk is running out of space. With SECONDS:DEVICE, exits at once if FROM is on that device
 *   abandon FROM TO       empties TO, and prints a mark
 *   unchanged FROM MARK   checks that no file has changed since the mark
 *
 * Threads: a process of its own. */
#ifndef ORCA_AGENT_SNAPSHOTS_SNAPSHOT_TOOL_H
#define ORCA_AGENT_SNAPSHOTS_SNAPSHOT_TOOL_H

#include "common/spec/volume_tool_words.h"

/* Returns the exit code. */
int snapshot_tool_main(const char *work, const char *from, const char *argument);

#endif
