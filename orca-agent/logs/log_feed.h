/* Lets the viewers of one container's log share a single read from Docker.
 *
 * A feed is a stream without a caller. A viewer that has caught up subscribes to it, and gets the lines that follow its own mark. A feed stores no
 * lines and never waits. In every other case (no credit, an error, lost lines, a changed instance), the viewer unsubscribes and continues from its
 * mark with reads of its own. Private to log_stream.c. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_LOG_FEED_H
#define ORCA_AGENT_LOGS_LOG_FEED_H

#include "orca-agent/logs/log_stream_internal.h"

/* Call it when the viewer has read its whole log, and the container is running. Returns whether it has subscribed. */
bool log_feed_subscribe(struct log_stream *viewer);
/* Does nothing unless it has subscribed. The caller schedules the viewer's next read. */
void log_feed_unsubscribe(struct log_stream *viewer);
/* The least time between two reads. It grows with the number of viewers, because each read costs one message for each. */
int64_t log_feed_interval(const struct log_stream *feed);

#endif
