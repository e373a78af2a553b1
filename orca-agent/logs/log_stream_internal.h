/* Shared by log_stream.c and log_feed.c; private to them. */
#ifndef ORCA_AGENT_LOGS_LOG_STREAM_INTERNAL_H
#define ORCA_AGENT_LOGS_LOG_STREAM_INTERNAL_H

#include "common/logs/mark.h"
#include "orca-agent/logs/delayed_removals.h"
#include "orca-agent/logs/docker_logs.h"
#include "orca-agent/logs/log_stream.h"

#define LOG_AGAIN_MAX (500 * NS_PER_MS) /* between two reads of a growing log */

enum from { FROM_START, FROM_MARK, FROM_TIME, FROM_PLACE /* in `file` */ };

/* The progress of a polled stream around a torn record; see log_stream.c. */
struct log_recovery {
  uint64_t readable, unreadable; /* the largest window that lacks the mark, and the smallest that fails; 0: none */
  bool salvaging;                /* this read starts at the beginning of the log */
};

struct log_stream {
  struct log_streams *all;
  struct bus_call *call; /* NULL: a reader on this node, */
  const struct log_sink_ops *sink;
  void *sink_arg;
  char instance[INSTANCE_ID_MAX];
  char container[AGENT_CONTAINER_ID];
  bool follow, polled;
  uint64_t tail;
  int64_t since_ns;
  enum from from;
  int64_t after_ns; /* FROM_TIME: lines later than this */
  struct log_mark mark;
  struct log_seek seek;
  bool mark_whole;               /* the marked line is not part of a longer one: its timestamp is unique */
  bool before_mark;              /* this read has returned an older line of the mark's stream */
  bool in_pieces[2];             /* per output stream: the last line continues */
  uint64_t window, fresh, lines; /* number of lines sent */
  struct log_recovery recovery;
  bool got_line; /* in this read, old or new */
  struct docker_logs *read, *wake;
  struct log_file file;
  bool no_file; /* this container's can't be read */
  struct loop_timer again, pause_timer;
  int64_t began;
  int64_t period; /* of a polled stream: the time in which the `fresh` lines were written; 0: unknown */
  bool starved, lost, caught_up, told_live;
  bool read_to_end; /* the last successful read began while the container was stopped, and it has not run since */
  unsigned checks, failures;
  enum agent_cstate seen_state;
  Model__Phase seen_phase;
  bool is_feed;            /* see log_feed.h */
  unsigned viewers;        /* of a feed */
  struct log_stream *feed; /* that this viewer has subscribed to; NULL: it reads by itself */
  bool joined;             /* the feed has reached the viewer's mark */
  struct log_stream *next, *prev;
};

struct log_streams {
  struct agent_context *agent;
  log_removal_fn *remove_container;
  void *arg;
  struct log_stream *streams;
  struct delayed_removals removals;
  size_t count;
};

void log_stream_read_in(struct log_stream *s, int64_t delay);
/* Returns 0 when the chunk was taken. */
int log_stream_push(const struct log_stream *s, Node__LogChunk *chunk);
/* Moves the stream's mark past a line that it has sent. */
void log_stream_note(struct log_stream *s, const struct log_line *line);
/* Returns a new stream that follows the same container from the same mark. The caller sets its sink. */
struct log_stream *log_stream_continue(const struct log_stream *from);

#endif
