/* The node's log history: collects the logs of all containers, applies the retention period and the disk budget, and answers searches.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_HISTORY_LOG_HISTORY_H
#define ORCA_AGENT_HISTORY_LOG_HISTORY_H

#include "orca-agent/logs/log_stream.h"

struct log_history *log_history_open(struct agent_context *agent, struct log_streams *streams, log_removal_fn *remove_container, void *arg);
void log_history_close(struct log_history *history); /* before log_streams_close(); accepts NULL */

/* Delays a removal until the container's log is on disk, for at most 30 seconds. Returns true when it takes over the action.
 * Accepts NULL. */
bool log_history_hold(struct log_history *history, const struct agent_action *removal);
/* Answers a ReadLogs with `search` or `previous_since_ms`, now or later. */
void log_history_search(struct log_history *history, struct bus_call *call, const Node__ReadLogs *what);

#endif
