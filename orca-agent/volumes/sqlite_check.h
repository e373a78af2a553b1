/* `orca-agent volume check-sqlite ROOT`: finds SQLite databases by their header, and runs SQLite's integrity check on each. That applies their
 * journals, so ROOT must be a disposable copy. libsqlite3 is loaded on demand, which keeps it out of the daemon. Threads: a process of its own. */
#ifndef ORCA_AGENT_VOLUMES_SQLITE_CHECK_H
#define ORCA_AGENT_VOLUMES_SQLITE_CHECK_H

#include "common/err.h"

#define SQLITE_CHECK_CORRUPT "corrupt: "

struct sqlite_report {
  unsigned passed;
  char unchecked[300]; /* a database that could not be checked, and why; "": none */
};

/* Returns -1 for the first corrupt database. Follows no symbolic link. */
int sqlite_check_tree(const char *root, struct sqlite_report *ret, struct err *err);

/* Prints one line (tools/tool_answer.h): SQLITE_CHECK_CORRUPT and the finding, or "PASSED UNCHECKED". Returns the exit code. */
int sqlite_check_main(const char *root);

#endif
