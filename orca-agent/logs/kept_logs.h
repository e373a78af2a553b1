/* Keeps the last lines of containers that are removed, and sends them to the masters. kept_files.h has the limits. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_KEPT_LOGS_H
#define ORCA_AGENT_LOGS_KEPT_LOGS_H

#include "orca-agent/logs/log_stream.h"

struct kept_logs *kept_logs_open(struct agent_context *agent, struct log_streams *streams);
void kept_logs_close(struct kept_logs *k); /* after log_streams_close() and bus_free(), which end what it reads and sends */
/* Begins to read the log of the container. Call it before log_streams_hold(), which delays the removal meanwhile. */
void kept_logs_save(struct kept_logs *k, const struct agent_action *removal);
/* Answers a ReadLogs with previous_since_ms, now or later. */
void kept_logs_read(struct kept_logs *k, struct bus_call *call, const Node__ReadLogs *what);

#endif
