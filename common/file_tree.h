/* Opens a folder for a walk with fts_read(). Threads: any. */
#ifndef ORCA_COMMON_FILE_TREE_H
#define ORCA_COMMON_FILE_TREE_H

#include <fts.h>

#include "common/err.h"

/* The folder itself may be a symbolic link; links below it are not followed. The working directory does not change, and each fts_path begins with
 * `folder`. Returns NULL on an error; the caller ends the walk with fts_close(). */
FTS *file_tree_open(const char *folder, struct err *err);

#endif
