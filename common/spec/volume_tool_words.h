/* What a master and `orca-agent volume` (orca-agent/volumes/copy_tool.h) agree on for copying volumes between nodes. */
#ifndef ORCA_COMMON_SPEC_VOLUME_TOOL_WORDS_H
#define ORCA_COMMON_SPEC_VOLUME_TOOL_WORDS_H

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

#endif
