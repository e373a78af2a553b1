/* What `orca-agent snapshot` (orca-agent/snapshots/snapshot_tool.h) and its callers agree on. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SNAPSHOT_TOOL_WORDS_H
#define ORCA_COMMON_SPEC_SNAPSHOT_TOOL_WORDS_H

#include <stdint.h>

#define SNAPSHOT_SOURCES "/volumes" /* these two have a directory for each volume */
#define SNAPSHOT_COPIES "/snapshot"
#define SNAPSHOT_DATABASE_SUFFIX "+postgres" /* of the directory of a managed PostgreSQL member; no volume name has a plus sign */
#define SNAPSHOT_CPU_SHARES 8192             /* eight times the default, so that busy neighbors do not prolong the pause */

enum snapshot_tool_exit {
  SNAPSHOT_TOOL_OK = 0,
  SNAPSHOT_TOOL_CHANGED = 10, /* files may have changed meanwhile, so the copy is not consistent */
  SNAPSHOT_TOOL_NO_SPACE = 11,
  SNAPSHOT_TOOL_UNSUPPORTED = 12 /* a retry cannot succeed */
};

struct snapshot_estimate {
  uint64_t bytes;
  uint64_t pass_ms;  /* of the last live pass */
  uint64_t pause_ms; /* a lower bound */
};

/* Parses the output of `copy`. */
struct snapshot_estimate snapshot_estimate_parse(const char *output);

#endif
