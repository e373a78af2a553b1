/* `orca-agent volume check-sqlite ROOT`: finds SQLite databases by their header, and runs SQLite's integrity check on each. That applies their
 * journals, so ROOT must be a disposable copy. libsqlite3 is loaded on demand, which keeps it out of the daemon. Threads: a process of its own. */
#ifndef ORCA_AGENT_VOLUMES_SQLITE_CHECK_H
#define ORCA_AGENT_VOLUMES_SQLITE_CHECK_H

#include "common/err.h"

#define SQLITE_CHECK_CORRUPT "corrupt: "
#define SQLITE_MEMORY (INT64_C(2) << 30) /* limit of the container: a project controls the files that SQLite parses */

struct sqlite_report {
  unsigned passed;
  char unchecked[300]; /* a database that could not be checked, and why; "": none */
};

/* Returns -1 for the first corrupt database. Follows no symbolic link. */
int sqlite_check_tree(const char *root, struct sqlite_report *ret, struct err *err);

/* Rewrites a database without free pages, journals and deleted full-text entries. Does nothing to other files. */
int sqlite_vacuum(const char *path, struct err *err);

/* Prints one line (tools/tool_answer.h): SQLITE_CHECK_CORRUPT and the finding, or "PASSED UNCHECKED". Returns the exit code. */
int sqlite_check_main(const char *root);

#endif
