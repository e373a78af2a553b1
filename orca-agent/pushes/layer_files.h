/* The layers that were pushed to this node, in gzip: STATE_DIR/agent/layers/PROJECT/DIGEST. They only spare the next push from sending them again:
 * Docker has the images. A file has its name only once its content was checked, and no project sees those of another. Threads: the loop's. */
#ifndef ORCA_AGENT_PUSHES_LAYER_FILES_H
#define ORCA_AGENT_PUSHES_LAYER_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* dir: STATE_DIR/agent. -1: the project's name or the digest is malformed. */
int layer_file_path(const char *dir, const char *project, const char *layer, char out[PATH_MAX], struct err *err);
/* Returns whether the file exists. It then stays for an hour at least. */
bool layer_file_touch(const char *path);
/* Removes the project's layers other than these. */
void layer_files_keep(const char *dir, const char *project, char *const *layers, size_t count);
/* Removes the layers that no push has used for a month; on a disk that fills, for an hour. Returns their bytes. */
uint64_t layer_files_expire(const char *dir, bool disk_fills, bool dry_run);

#endif
