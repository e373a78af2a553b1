/* One log's lines for a target, with the pieces of long lines joined, and the place from which to read again so that none is lost.
 * Threads: pure functions, one owner. */
#ifndef ORCA_AGENT_FORWARD_WHOLE_LINES_H
#define ORCA_AGENT_FORWARD_WHOLE_LINES_H

#include "common/logs/line_joiner.h"
#include "common/logs/mark.h"
#include "proto/node.pb-c.h"

struct whole_lines {                /* begins zeroed, or with both marks at the same place */
  struct line_joiner unfinished[2]; /* of stdout and stderr */
  struct log_mark read;             /* the last line or piece that was added */
  struct log_mark passed;           /* all up to here was passed on */
};

/* The chunk is borrowed, and has no partial lines. */
typedef void whole_lines_fn(void *arg, const Node__LogChunk *chunk);
/* Passes on the lines that the chunk has or completes, in order. */
void whole_lines_add(struct whole_lines *w, const Node__LogChunk *chunk, whole_lines_fn *pass, void *arg);
bool whole_lines_waiting(const struct whole_lines *w);
/* Passes on the unfinished lines as they are. */
void whole_lines_flush(struct whole_lines *w, whole_lines_fn *pass, void *arg);
void whole_lines_fini(struct whole_lines *w);

#endif
