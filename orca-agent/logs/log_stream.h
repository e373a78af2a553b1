/* Logs for the masters: each ReadLogs is a stream of chunks with flow control. A slow reader pauses the read from Docker.
 *
 * To follow a log, it is read repeatedly (docker_logs.h), each time from the last line sent, which its mark identifies; a silent container wakes the
 * stream when it writes. This handles restarts of the container, rotation, a restart of Docker and paused readers in the same way. No line is sent
 * twice, and only lines that were deleted unread are missing. LogChunk.lost marks the gap: with lines after a rotation, and without lines after the
 * container's removal. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_LOG_STREAM_H
#define ORCA_AGENT_LOGS_LOG_STREAM_H

#include "common/logs/mark.h"
#include "orca-agent/context.h"

#define LOG_STREAMS_MAX 256u

struct log_streams;

/* Carries out a removal that log_streams_hold() has delayed. */
typedef void log_removal_fn(void *arg, const struct agent_action *removal);
struct log_streams *log_streams_open(struct agent_context *agent, log_removal_fn *remove_container, void *arg);
void log_streams_close(struct log_streams *all);
/* Answers the call, now or later. */
void log_streams_read(struct log_streams *all, struct bus_call *call, const Node__ReadLogs *what);

struct log_stream;
/* The reader of a log on this node itself. Chunks are borrowed. */
struct log_sink_ops {
  int (*push)(void *arg, const Node__LogChunk *chunk); /* 1: not now; the same lines come again after log_stream_ready() */
  void (*end)(void *arg, const struct err *why);       /* the stream is over; NULL: so is the log */
  void (*caught_up)(void *arg);                        /* only of a polled stream: a read has reached the end of the log */
};
/* instance: its id in the core. what: how to read; its names are ignored. Not counted in LOG_STREAMS_MAX. */
struct log_stream *log_streams_open_local(struct log_streams *all, const char *instance, const Node__ReadLogs *what, const struct log_sink_ops *ops,
                                          void *arg, struct err *err);
/* Reads a container's log from the mark on, and again after each log_stream_poll(). It ends only with an error, and delays no removal. */
struct log_stream *log_streams_open_polled(struct log_streams *all, const char *container, const struct log_mark *mark,
                                           const struct log_sink_ops *ops, void *arg);
void log_stream_poll(struct log_stream *s);
void log_stream_ready(struct log_stream *s);
void log_stream_close(struct log_stream *s); /* without a callback; accepts NULL */

/* Call it after instances have changed. */
void log_streams_changed(struct log_streams *all);
/* Delays the removal of a container whose log is still being read. Returns true when it takes over the action. */
bool log_streams_hold(struct log_streams *all, const struct agent_action *removal);

#endif
