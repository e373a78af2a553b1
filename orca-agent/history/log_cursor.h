/* Iterates over the matching lines in consecutive segments of one container, with one block in memory. Threads: one; the functions block. */
#ifndef ORCA_AGENT_HISTORY_LOG_CURSOR_H
#define ORCA_AGENT_HISTORY_LOG_CURSOR_H

#include "orca-agent/history/log_pattern.h"
#include "orca-agent/history/log_segment.h"
#include "proto/node.pb-c.h"

struct log_filter { /* the pointers are borrowed */
  const char *directory;
  int64_t since_ns, until_ns;
  const struct log_pattern *pattern;
  bool join_pieces; /* return long lines as a whole */
  ZSTD_DCtx *zstd;
  void (*gap)(void *arg, Node__LogGapKind kind, uint64_t number, int64_t from_ns, int64_t to_ns); /* may be NULL */
  void *arg;
};

bool log_filter_overlaps(const struct log_filter *filter, const struct log_block *header);

/* Borrows the filter and the inspected segments. skip: the number of lines in the time range to drop before matching. */
struct log_cursor *log_cursor_open(const struct log_filter *filter, const struct log_segment *segments, size_t count, uint64_t skip);
/* Returns false at the end. The line is valid until the next call. Unreadable data is reported as a gap. */
bool log_cursor_next(struct log_cursor *cursor, struct log_line *ret);
void log_cursor_close(struct log_cursor *cursor); /* accepts NULL */

#endif
