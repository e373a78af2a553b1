/* The pairs of a source file and its copy that are known to be equal. A source is identified by its inode and ctime, not by its path, so
 * renaming a directory cannot hide a change. Threads: any; it blocks. */
#ifndef ORCA_AGENT_SNAPSHOTS_MIRROR_INDEX_H
#define ORCA_AGENT_SNAPSHOTS_MIRROR_INDEX_H

#include <stdbool.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/err.h"

struct mirror_index {
  struct buf data; /* a mark (change_scan.h), then the entries */
};

struct mirror_index mirror_index_new(void);
void mirror_index_fini(struct mirror_index *index);

/* Loads the file and deletes it, so that an interrupted pass leaves no index. The index stays empty if the file is missing or older than the last
 * boot, since copies are not synced to disk. */
int mirror_index_take(struct mirror_index *index, const char *path, struct err *err);
int mirror_index_save(struct mirror_index *index, const char *path, struct err *err);

/* Searches only an index that was loaded. */
bool mirror_index_has(const struct mirror_index *index, const struct stat *source, const struct stat *copy);
void mirror_index_add(struct mirror_index *index, const struct stat *source, const struct stat *copy);

#endif
