/* Finds files that look like service files but are not read, because their name or folder differs from services/PROJECT/service.toml. Threads: none.
 * Reads the directory. */
#ifndef ORCA_COMMON_SPEC_MISPLACED_FILES_H
#define ORCA_COMMON_SPEC_MISPLACED_FILES_H

#include <stddef.h>

#include "common/buf.h"
#include "common/spec/spec.h"

/* Appends a line for each ("services/api.toml is not read: rename it to services/api/service.toml") and returns their number. Ignores files that a
 * service of `set` mounts. */
size_t misplaced_files_find(const char *dir, const struct spec_set *set, struct buf *to);

#endif
