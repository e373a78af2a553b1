/* One pass that makes a directory equal to another one, which applications may change meanwhile. Symbolic links are never followed.
 *
 * rsync does this between nodes. Locally it is too slow for a pause, since it checksums or rewrites a changed file on one core, and it cannot
 * create reflinks. Threads: one; it blocks. */
#ifndef ORCA_AGENT_SNAPSHOTS_MIRROR_TREE_H
#define ORCA_AGENT_SNAPSHOTS_MIRROR_TREE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define MIRROR_INDEX ".orca-index" /* at the top of the copy */

struct mirror_pass {
  bool paused;            /* the writers are waiting, so nothing is flushed */
  bool write_behind;      /* large files go to disk piece by piece, since one big flush would stall the applications' fsync calls */
  uint64_t missing_bytes; /* by which the copy is expected to grow */

  /* Results. A live pass without compared or unsettled entries, or an undisturbed pass in a pause, leaves a consistent copy. */
  uint64_t compared;  /* files that the previous pass had not verified */
  uint64_t unsettled; /* entries that have changed recently, or whose file system does not track changes */
  bool disturbed;     /* an entry has changed between the start of the pass and being read */

  int64_t deferred_bytes; /* of unsettled files that a live pass left to the pause */
};

int mirror_tree(const char *from, const char *to, struct mirror_pass *pass, struct err *err);

/* Empties the copy. */
int mirror_clear(const char *to, struct err *err);

#endif
