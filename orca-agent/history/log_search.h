/* Searches the log history of one service on this node, and merges its containers' lines by time.
 *
 * The first chunk has `unstored` and `newest_ns`, and the last one has `gaps`. Threads: one; the function blocks. */
#ifndef ORCA_AGENT_HISTORY_LOG_SEARCH_H
#define ORCA_AGENT_HISTORY_LOG_SEARCH_H

#include "common/err.h"
#include "proto/node.pb-c.h"

/* The chunk is borrowed. */
typedef int log_search_output_fn(void *arg, Node__LogChunk *chunk, struct err *err);

/* Sets the positions in task->containers. */
int log_search(Node__LogSearchTask *task, log_search_output_fn *output, void *arg, struct err *err);

#endif
