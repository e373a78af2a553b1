/* Deletes directory trees without making the loop wait: a tree is renamed into STATE_DIR/agent/trash, which a child process empties.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_TRASH_H
#define ORCA_AGENT_TRASH_H

#include "common/loop.h"

/* Frees the path, which must be below agent_dir (files_dir()) and need not exist. Logs a failure. */
void trash_put(const char *agent_dir, const char *path);

/* Empties the trash every few seconds. */
struct trash *trash_open(struct loop *loop, const char *agent_dir);
void trash_close(struct trash *trash);

/* `orca-agent empty-trash DIRECTORY`: the child process. Returns its exit code. */
int trash_main(const char *directory);

#endif
