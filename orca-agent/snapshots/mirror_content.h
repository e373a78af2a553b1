/* Updates the content of a copied file. Threads: starts its own, and blocks until they have exited. */
#ifndef ORCA_AGENT_SNAPSHOTS_MIRROR_CONTENT_H
#define ORCA_AGENT_SNAPSHOTS_MIRROR_CONTENT_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* Compares both files and writes only the blocks that differ, so an equal copy keeps its ctime and holes stay holes. Fails with ERR_NO_SPACE
 * instead of using the disk's reserve (snapshot_space.h). write_behind: see struct mirror_pass. */
int mirror_content(int source, off_t size, int copy, off_t copy_size, bool write_behind, struct err *err);

/* Returns whether samples of a large file show that it and its copy are in the page cache, and nearly equal. */
bool mirror_content_is_warm(int source, off_t size, int copy);

#endif
