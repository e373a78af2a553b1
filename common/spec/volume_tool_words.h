/* What a master and `orca-agent volume` (orca-agent/volumes/copy_tool.h) agree on for copying volumes between nodes. */
#ifndef ORCA_COMMON_SPEC_VOLUME_TOOL_WORDS_H
#define ORCA_COMMON_SPEC_VOLUME_TOOL_WORDS_H

#include <stdint.h>

#define COPY_TOOL "/orca-agent", "volume" /* the first words of a command in the container that holds the volumes */
#define COPY_RSYNC "/usr/bin/rsync"
#define COPY_VOLUMES "/volumes" /* has a folder for each volume */
#define COPY_BASIS "/basis"     /* likewise, for earlier copies on the receiving node */
#define COPY_SUMS "/tmp/sums"

/* The kinds of a round. */
#define COPY_LIVE "live"     /* containers write meanwhile */
#define COPY_PAUSED "paused" /* they are paused, which the report confirms */
#define COPY_LAST "last"     /* they are stopped, or their hooks have run: no report */

#define COPY_NO_MARK "-"
#define COPY_MARK_MAX 48
#define COPY_REPORT "orca-round: " /* on stderr, then the next round's mark, a space, and one of these two */
#define COPY_STILL "still"         /* no file has changed during the round */
#define COPY_CHANGING "changing"

/* ---- the same for `orca-agent snapshot` (orca-agent/snapshots/snapshot_tool.h) ---- */

#define SNAPSHOT_SOURCES "/volumes" /* these two have a directory for each volume */
#define SNAPSHOT_COPIES "/snapshot"
#define SNAPSHOT_DATABASE_SUFFIX "+postgres" /* of the directory of a managed PostgreSQL member; no volume name has a plus sign */
#define SNAPSHOT_CPU_SHARES 8192             /* eight times the default, so that busy neighbors do not prolong the pause */

enum snapshot_tool_exit {
  SNAPSHOT_TOOL_OK = 0,
  SNAPSHOT_TOOL_CHANGED = 10, /* files may have changed meanwhile, so the copy is not consistent */
  SNAPSHOT_TOOL_NO_SPACE = 11,
  SNAPSHOT_TOOL_UNSUPPORTED = 12, /* a retry cannot succeed */
  SNAPSHOT_TOOL_SAME_DISK = 13
};

struct snapshot_estimate {
  uint64_t bytes;
  uint64_t pass_ms;        /* of the last live pass */
  uint64_t pause_ms;       /* a lower bound */
  uint64_t database_bytes; /* of the largest managed PostgreSQL volume; 0: none */
};

/* Parses the output of `copy`. */
struct snapshot_estimate snapshot_estimate_parse(const char *output);

#endif
