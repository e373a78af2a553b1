/* A stream's turns:
 *
 *   reading ─▶ new lines: again, a little later     ─▶ none, and the container runs: asleep ─▶ (it writes) reading
 *                                                   ─▶ none, and it does not run: until the instance changes
 *                                                   ─▶ no instance, or ended for good: the stream ends
 *
 * A read that continues from a mark requests the newest `window` lines and enlarges it until it contains the mark: a whole log may have
 * gigabytes.
 *
 * Readers on this node (forwarding) take Docker's files instead, where the agent may read them, and go on there without looking for the mark again.
 */
#include "orca-agent/logs/log_stream.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/list.h"
#include "common/log.h"
#include "common/logs/mark.h"
#include "orca-agent/logs/docker_logs.h"
#include "orca-agent/logs/log_chunk.h"
#include "orca-agent/logs/log_feed.h"
#include "orca-agent/replies.h"

#define WINDOW_MIN 128u
#define POLLED_WINDOW_MIN 8u
#define POLLED_WINDOW_LARGE 4096u /* below this, a miss is more likely a fluctuation than a burst */
#define WINDOW_MAX (UINT64_C(1) << 20)
#define AGAIN_MIN (50 * NS_PER_MS)
#define CHECK_SOON (100 * NS_PER_MS)
#define CHECK_LATE NS_PER_SEC
#define RETRY NS_PER_SEC
#define RETRIES 5u
/* A line of the other stream can follow the mark with an earlier timestamp, and Docker 20.10 applies `since` to every line. */
#define STREAM_SKEW (2 * NS_PER_SEC)
/* How long the connection to Docker stays open for a paused reader. A new connection is expensive: Docker then unpacks all rotated files. */
#define PAUSE_LIMIT (20 * NS_PER_SEC)

static void read_again(struct log_stream *s);

/* ---- life ---- */

static void stop_reading(struct log_stream *s) {
  docker_logs_close(s->read);
  s->read = NULL;
  loop_timer_cancel(s->all->agent->loop, &s->pause_timer);
}

static void stop_waking(struct log_stream *s) {
  docker_logs_close(s->wake);
  s->wake = NULL;
}

/* The next read begins with the oldest file, or asks Docker's API. */
static void leave_file(struct log_stream *s) {
  log_file_close(&s->file);
  if (s->from == FROM_PLACE)
    s->from = s->mark.ns ? FROM_MARK : FROM_START;
  s->window = DOCKER_LOGS_ALL;
}

static void stream_free(struct log_stream *s) {
  struct log_streams *all = s->all;
  log_feed_unsubscribe(s);
  stop_reading(s);
  stop_waking(s);
  log_file_close(&s->file);
  loop_timer_cancel(all->agent->loop, &s->again);
  DLIST_REMOVE(all->streams, s);
  all->count -= s->call != NULL;
  free(s);
  delayed_removals_check(&all->removals);
}

/* why: NULL at the end of the log. */
static void end_stream(struct log_stream *s, const struct err *why) {
  if (!s->call)
    s->sink->end(s->sink_arg, why);
  else if (why)
    bus_fail(s->call, why);
  else
    bus_reply(s->call, NULL);
  stream_free(s);
}

int log_stream_push(const struct log_stream *s, Node__LogChunk *chunk) {
  return s->call ? bus_push(s->call, NODE_ITEM(LOG, .log = chunk)) : s->sink->push(s->sink_arg, chunk);
}

void log_stream_read_in(struct log_stream *s, int64_t delay) {
  loop_timer_in(s->all->agent->loop, &s->again, delay);
}

static const struct agent_instance *instance_of(const struct log_stream *s) {
  return agent_core_find(s->all->agent->core, s->instance);
}

static bool ended_for_good(const struct agent_instance *i) {
  return !i || (i->c.state == AGENT_C_NONE && (i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE)) ||
         (i->c.state == AGENT_C_EXITED && i->phase == MODEL__PHASE__PHASE_EXITED);
}

/* ---- lines of one read ---- */

static Node__LogLine lines[LOG_CHUNK_LINES];
static Node__LogLine *line_list[LOG_CHUNK_LINES];

enum taken { TAKEN_NO, TAKEN_YES, TAKEN_MISSED };

static enum taken judge(struct log_stream *s, const struct log_line *line) {
  if (s->from == FROM_START || s->from == FROM_PLACE)
    return TAKEN_YES;
  if (s->from == FROM_TIME)
    return line->ns > s->after_ns ? TAKEN_YES : TAKEN_NO;
  bool was_found = s->seek.found;
  enum log_seek_step step = log_seek_line(&s->seek, line->err, line->ns);
  if (step == LOG_SEEK_GONE)
    return TAKEN_MISSED;
  if (!was_found && s->seek.found && !s->mark_whole && !s->before_mark && s->window != DOCKER_LOGS_ALL)
    return TAKEN_MISSED; /* parts of one line have the same timestamp: is this the first part? */
  if (!was_found && s->seek.found && s->polled && s->mark.count == 1 && !line->partial)
    s->mark_whole = true; /* spares the next polls of a restored mark this check */
  if (line->err == s->mark.err && line->ns < s->mark.ns)
    s->before_mark = true;
  return step == LOG_SEEK_NEW ? TAKEN_YES : TAKEN_NO;
}

void log_stream_note(struct log_stream *s, const struct log_line *line) {
  bool piece = line->partial || s->in_pieces[line->err];
  log_mark_seen(&s->mark, line->err, line->ns);
  s->lines++;
  s->mark_whole = !piece && s->mark.count == 1;
  s->in_pieces[line->err] = line->partial;
  s->fresh++;
}

/* A power cut can tear a record, and Docker appends after it. No read crosses that record in either direction: Docker returns an error, or nothing.
 * A polled stream bisects for the largest readable window, salvages the lines before the tear, and then continues with that window after a gap. */
static void recover(struct log_stream *s, bool readable) {
  struct log_recovery *r = &s->recovery;
  stop_reading(s);
  log_stream_read_in(s, 0);

  if (s->fresh) { /* the mark has moved */
    *r = (struct log_recovery){0};
    s->window = WINDOW_MIN;
    return;
  }
  if (r->salvaging) {
    s->from = FROM_TIME;
    s->after_ns = s->mark.ns;
    s->lost = true;
    return;
  }

  if (readable)
    r->readable = s->window;
  else
    r->unreadable = MIN(s->window, 8 * WINDOW_MAX);
  r->salvaging = r->readable + 1 >= r->unreadable;
  s->window = r->salvaging ? DOCKER_LOGS_ALL : (r->readable + r->unreadable) / 2;
}

/* The requested lines do not include the mark. */
static void widen(struct log_stream *s) {
  if (s->polled && (s->recovery.unreadable || (!s->got_line && s->window != DOCKER_LOGS_ALL))) {
    recover(s, s->got_line);
    return;
  }

  stop_reading(s);
  if (s->file.fd >= 0)
    leave_file(s);
  if (s->from == FROM_MARK && s->window < WINDOW_MAX) {
    s->window *= s->polled && s->window >= WINDOW_MIN && s->window < POLLED_WINDOW_LARGE ? 2 : 8;
  } else if (s->from == FROM_MARK && s->window != DOCKER_LOGS_ALL) {
    s->window = DOCKER_LOGS_ALL;
  } else {
    s->from = FROM_TIME;
    s->after_ns = s->mark.ns;
    s->lost = true;
  }
  log_stream_read_in(s, 0);
}

/* Sends one chunk. Returns 1 when there may be more lines, 0 when all were sent, -1 without credit or after the stream has ended. */
static int push_some(struct log_stream *s) {
  struct log_lines *from = docker_logs_lines(s->read);
  struct log_stream before = *s;
  size_t at = from->at, n = 0, bytes = 0;
  struct log_line line;
  int rc = 1;
  while (n < LOG_CHUNK_LINES && bytes < LOG_CHUNK_BYTES && (rc = log_lines_next(from, &line)) == 1) {
    s->got_line = true;
    enum taken taken = judge(s, &line);
    if (taken == TAKEN_MISSED) {
      widen(s); /* no line of this read was sent: the mark precedes all new lines */
      return -1;
    }
    if (taken == TAKEN_NO)
      continue;
    log_stream_note(s, &line);
    if (s->tail == 0 && s->from == FROM_START)
      continue;
    node__log_line__init(&lines[n]);
    PB_SET(&lines[n], ns, line.ns);
    if (line.err)
      PB_SET(&lines[n], err, true);
    if (line.partial)
      PB_SET(&lines[n], partial, true);
    lines[n].has_text = true;
    lines[n].text = (ProtobufCBinaryData){line.len, (uint8_t *)(uintptr_t)line.text};
    line_list[n] = &lines[n];
    bytes += line.len + 24;
    n++;
  }
  if (rc < 0 && s->file.fd >= 0) {
    log_warn("falling back to the slower Docker API to read a log", "instance", s->instance, "reason", from->fault);
    *s = before;
    stop_reading(s);
    leave_file(s);
    s->no_file = true;
    log_stream_read_in(s, 0);
    return -1;
  }
  if (rc < 0 && s->polled && n)
    rc = 1; /* the next call reaches the fault again, after these lines were sent */
  if (rc < 0 && s->polled && s->from == FROM_MARK) {
    recover(s, false);
    return -1;
  }
  if (rc < 0) {
    struct err err;
    err_set(&err, ERR_INVALID, "failed to read the Docker log: %s", from->fault);
    end_stream(s, &err);
    return -1;
  }
  if (n) {
    Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
    chunk.n_lines = n;
    chunk.lines = line_list;
    if (s->lost)
      PB_SET(&chunk, lost, true);
    if (log_stream_push(s, &chunk)) {
      before.pause_timer = s->pause_timer;
      before.again = s->again;
      *s = before;
      from->at = at;
      s->starved = true;
      docker_logs_pause(s->read);
      loop_timer_in(s->all->agent->loop, &s->pause_timer, PAUSE_LIMIT);
      return -1;
    }
    s->lost = false;
    if (s->file.fd >= 0)
      s->from = FROM_PLACE;
  }
  return rc;
}

static bool on_readable(void *arg, struct docker_logs *logs) {
  (void)logs;
  struct log_stream *s = arg;
  int rc;
  while ((rc = push_some(s)) == 1)
    ;
  return rc == 0;
}

static void on_patience(void *arg) {
  struct log_stream *s = arg;
  stop_reading(s); /* and continue from the mark when there is credit */
  if (s->file.fd >= 0 && s->from != FROM_PLACE)
    leave_file(s);

  if (s->file.fd < 0 && s->fresh) {
    s->from = FROM_MARK;
    s->tail = DOCKER_LOGS_ALL;
    s->window = s->polled ? WINDOW_MIN : DOCKER_LOGS_ALL;
    s->recovery = (struct log_recovery){0};
  }
}

static void on_ready(void *arg) {
  struct log_stream *s = arg;
  if (!s->starved)
    return;
  s->starved = false;
  loop_timer_cancel(s->all->agent->loop, &s->pause_timer);
  if (s->read)
    docker_logs_resume(s->read);
  else
    read_again(s);
}

/* ---- between reads ---- */

static bool on_wake_readable(void *arg, struct docker_logs *logs) {
  struct log_stream *s = arg;
  struct log_lines *l = docker_logs_lines(logs);
  if (l->at == l->have)
    return true;
  stop_waking(s);
  log_stream_read_in(s, 0);
  return false;
}

static void on_wake_done(void *arg, struct docker_logs *logs, const struct err *why) {
  (void)logs;
  (void)why;
  struct log_stream *s = arg;
  stop_waking(s);
  log_stream_read_in(s, CHECK_SOON);
}

static void sleep_until_written(struct log_stream *s) {
  static const struct docker_logs_ops ops = {on_wake_readable, on_wake_done};
  struct agent_context *agent = s->all->agent;
  struct err err;
  if (!s->wake) {
    s->checks = 0;
    s->wake = docker_logs_open(
        agent->loop, &(struct docker_logs_options){agent->docker, agent->daemon->config.docker, s->container, 0, 0, true, &ops, s, NULL}, &err);
  }
  /* Lines written before Docker began to follow do not wake the stream: read once more. */
  if (!s->wake)
    log_stream_read_in(s, RETRY);
  else if (s->checks < 2)
    log_stream_read_in(s, s->checks++ ? CHECK_LATE : CHECK_SOON);
}

static bool tell_live(struct log_stream *s) {
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  PB_SET(&chunk, live, true);
  s->told_live = log_stream_push(s, &chunk) == 0;
  s->starved = !s->told_live;
  return s->told_live;
}

static int64_t next_read_delay(const struct log_stream *s) {
  int64_t delay = 4 * (loop_now(s->all->agent->loop) - s->began);
  if (delay < AGAIN_MIN)
    delay = AGAIN_MIN;
  if (s->is_feed && delay < log_feed_interval(s))
    delay = log_feed_interval(s);
  return delay < LOG_AGAIN_MAX ? delay : LOG_AGAIN_MAX;
}

static bool is_running(const struct log_stream *s, const struct agent_instance *i) {
  return i && i->c.state == AGENT_C_RUNNING && strcmp(i->c.id, s->container) == 0;
}

/* A read that began before the container had stopped may predate its last lines. */
static bool is_last_read(const struct log_stream *s) {
  const struct agent_instance *i = instance_of(s);
  if (s->seen_state == AGENT_C_CREATED)
    return i && i->c.state == AGENT_C_CREATED;
  return s->seen_state != AGENT_C_RUNNING && s->seen_state != AGENT_C_UNKNOWN;
}

/* Ends a stream whose instance has ended. A user is told if the container was removed before its last lines were read. */
static void end_following(struct log_stream *s) {
  const struct agent_instance *i = instance_of(s);
  bool had_container = s->container[0] || (i && i->ran); /* a job's container may have been removed before the first read */
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  PB_SET(&chunk, lost, true);
  if (s->call && had_container && !s->read_to_end && log_stream_push(s, &chunk) != 0) {
    s->starved = true; /* again when there is credit */
    return;
  }

  end_stream(s, NULL);
}

static void after_reading(struct log_stream *s) {
  s->caught_up = !s->follow || is_last_read(s);
  delayed_removals_check(&s->all->removals);
  const struct agent_instance *i = instance_of(s);
  if (!s->follow || (s->is_feed && !s->viewers)) {
    end_stream(s, NULL);
    return;
  }
  if (!s->told_live && !tell_live(s))
    return; /* again when there is credit */
  if (is_running(s, i) && log_feed_subscribe(s)) {
    stop_waking(s);
  } else if (s->fresh) {
    stop_waking(s);
    log_stream_read_in(s, next_read_delay(s));
  } else if (i && ended_for_good(i) && i->c.state != s->seen_state) {
    log_stream_read_in(s, 0); /* the read may predate the last lines */
  } else if (ended_for_good(i)) {
    end_following(s);
  } else if (is_running(s, i)) {
    sleep_until_written(s);
  } else {
    stop_waking(s); /* log_streams_changed() continues */
    if (i->c.state != s->seen_state || i->phase != s->seen_phase || (i->c.id[0] && strcmp(i->c.id, s->container) != 0))
      log_stream_read_in(s, 0);
  }
}

static void on_read_done(void *arg, struct docker_logs *logs, const struct err *why) {
  (void)logs;
  struct log_stream *s = arg;
  struct err err = *why;
  stop_reading(s);
  if (err.code != ERR_NONE && s->file.fd >= 0) { /* files were rotated away: their lines are missed when the mark is looked for */
    leave_file(s);
    log_stream_read_in(s, 0);
    return;
  }
  if (err.code != ERR_NONE && (s->is_feed || s->polled)) {
    end_stream(s, &err);
    return;
  }
  if (err.code == ERR_NOT_FOUND || err.code == ERR_CONFLICT) { /* the container was removed, or is being removed */
    after_reading(s);
    return;
  }
  if (err.code != ERR_NONE) {
    if (!s->follow || ++s->failures > RETRIES)
      end_stream(s, &err);
    else
      log_stream_read_in(s, RETRY);
    return;
  }
  s->failures = 0;
  if (s->from == FROM_MARK && !s->seek.found) {
    widen(s);
    return;
  }
  if (s->from == FROM_MARK && s->recovery.salvaging) {
    recover(s, false);
    return;
  }
  s->read_to_end = is_last_read(s);
  s->tail = DOCKER_LOGS_ALL; /* the start time applied only to the first read */
  if (s->file.fd >= 0)
    s->from = FROM_PLACE;
  else if (s->mark.ns && (s->from != FROM_TIME || s->fresh || s->recovery.salvaging))
    s->from = FROM_MARK;
  if (s->polled) {
    s->lost &= s->from == FROM_TIME;
    s->recovery = (struct log_recovery){0};
    s->sink->caught_up(s->sink_arg);
    return;
  }

  s->window = s->fresh * 2 < WINDOW_MIN ? WINDOW_MIN : s->fresh * 2 < WINDOW_MAX ? s->fresh * 2 : WINDOW_MAX;
  after_reading(s);
}

/* ---- one read ---- */

static void enter_container(struct log_stream *s, const struct agent_instance *i) {
  if (strcmp(s->container, i->c.id) == 0)
    return;
  bool another = s->container[0] != 0;
  memcpy(s->container, i->c.id, sizeof s->container);
  log_file_close(&s->file);
  s->no_file = false;
  stop_waking(s);
  if (!another)
    return;
  /* A new container has a new log: all of its lines are later than those of the previous one. */
  if (s->mark.ns) {
    s->from = FROM_TIME;
    s->after_ns = s->mark.ns;
  } else {
    s->from = FROM_START;
    s->tail = DOCKER_LOGS_ALL;
  }
  s->in_pieces[0] = s->in_pieces[1] = false;
}

static bool open_file(struct log_stream *s) {
  struct err err;
  if (s->call || s->is_feed || s->polled || s->no_file || (s->from == FROM_START && (s->tail != DOCKER_LOGS_ALL || s->since_ns)))
    return false;
  if (s->file.fd < 0 && log_file_open(&s->file, docker_engine(s->all->agent->docker)->root, s->container, &err) < 0)
    return false;
  if (s->from == FROM_MARK)
    s->window = DOCKER_LOGS_ALL;
  return true;
}

static void read_again(struct log_stream *s) {
  static const struct docker_logs_ops ops = {on_readable, on_read_done};
  struct agent_context *agent = s->all->agent;
  const struct agent_instance *i = instance_of(s);
  loop_timer_cancel(agent->loop, &s->again);
  if (s->is_feed && !s->viewers) {
    stream_free(s);
    return;
  }
  log_feed_unsubscribe(s);
  if (s->read || s->starved)
    return;
  if (i) {
    bool may_have_written = i->c.state != s->seen_state && (i->c.state == AGENT_C_RUNNING || i->c.state == AGENT_C_EXITED);
    s->read_to_end &= !may_have_written;
    s->seen_state = i->c.state;
    s->seen_phase = i->phase;
  }
  s->fresh = 0;
  s->got_line = false;
  s->began = loop_now(agent->loop);
  if (s->call && i && i->c.state == AGENT_C_UNKNOWN && i->want == AGENT_WANT_STOP && !i->c.id[0]) {
    struct err why;
    err_set(&why, ERR_UNAVAILABLE, "Docker has not reported the state of the container");
    end_stream(s, &why);
    return;
  }
  if (!s->polled && (!i || !i->c.id[0])) {
    after_reading(s);
    return;
  }
  if (!s->polled)
    enter_container(s, i);
  struct docker_logs_options o = {.docker = agent->docker,
                                  .socket_path = agent->daemon->config.docker,
                                  .container = s->container,
                                  .tail = DOCKER_LOGS_ALL,
                                  .ops = &ops,
                                  .arg = s};
  o.file = open_file(s) ? &s->file : NULL;
  switch (s->from) {
  case FROM_START: /* even if no old lines are requested, the newest one marks where to continue */
    o.tail = s->tail ? s->tail : 1;
    o.since_ns = s->since_ns;
    break;
  case FROM_TIME:
    o.since_ns = s->after_ns;
    if (s->recovery.readable)
      o.tail = s->recovery.readable;
    break;
  case FROM_PLACE:
    break;
  case FROM_MARK:
    log_seek_init(&s->seek, &s->mark);
    s->before_mark = false;
    o.tail = s->window;
    if (s->window == DOCKER_LOGS_ALL && s->mark.count == 1)
      o.since_ns = s->mark.ns - STREAM_SKEW;
    break;
  }
  struct err err;
  s->read = docker_logs_open(agent->loop, &o, &err);
  if (s->read && s->polled)
    docker_logs_batch(s->read);
  if (!s->read && s->follow)
    log_stream_read_in(s, RETRY);
  else if (!s->read)
    end_stream(s, &err);
}

static void on_again(void *arg) {
  read_again(arg);
}

/* ---- calls ---- */

static void on_cancelled(void *arg) {
  stream_free(arg);
}

static struct log_stream *add_stream(struct log_streams *all, const char *instance) {
  struct log_stream *s = xcalloc(1, sizeof *s);
  s->all = all;
  snprintf(s->instance, sizeof s->instance, "%s", instance);
  s->tail = DOCKER_LOGS_ALL;
  s->window = WINDOW_MIN;
  s->file.fd = -1;
  s->again = (struct loop_timer){.cb = on_again, .arg = s};
  s->pause_timer = (struct loop_timer){.cb = on_patience, .arg = s};

  loop_timer_in(all->agent->loop, &s->again, 0);
  DLIST_PUSH(all->streams, s);
  return s;
}

struct log_stream *log_stream_continue(const struct log_stream *from) {
  struct log_stream *s = add_stream(from->all, from->instance);
  memcpy(s->container, from->container, sizeof s->container);
  memcpy(s->in_pieces, from->in_pieces, sizeof s->in_pieces);
  s->from = FROM_MARK;
  s->mark = from->mark;
  s->mark_whole = from->mark_whole;
  s->follow = s->told_live = true;
  return s;
}

static struct log_stream *stream_new(struct log_streams *all, const char *instance, const Node__ReadLogs *what, struct err *err) {
  if (what->has_after_ns && (what->after_ns <= 0 || !PB_GET(what, after_count, 0))) {
    err_set(err, ERR_INVALID, "invalid log position");
    return NULL;
  }
  struct log_stream *s = add_stream(all, instance);
  s->follow = PB_GET(what, follow, false);
  s->tail = what->has_tail ? what->tail : DOCKER_LOGS_ALL;
  s->since_ns = PB_GET(what, since_ns, 0);
  if (what->has_after_ns) {
    bool of_err = PB_GET(what, after_err, false);
    s->mark = (struct log_mark){.ns = what->after_ns, .err = of_err, .count = what->after_count};
    s->mark.newest[of_err] = what->after_ns;
    s->from = FROM_MARK;
    s->window = DOCKER_LOGS_ALL;
  }
  return s;
}

void log_streams_read(struct log_streams *all, struct bus_call *call, const Node__ReadLogs *what) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  struct err err;
  const char *sidecar = PB_STR(what->container);
  char instance[2 * INSTANCE_ID_MAX];
  struct log_stream *s = NULL;
  snprintf(instance, sizeof instance, "%.190s%s%.64s", PB_STR(what->instance), *sidecar ? "/" : "", sidecar);
  if (*sidecar && !agent_core_find(all->agent->core, instance) && agent_core_find(all->agent->core, PB_STR(what->instance)))
    err_set(&err, ERR_NOT_FOUND, "container %.64s not found", sidecar);
  else if (!agent_core_find(all->agent->core, instance))
    err_set(&err, ERR_NOT_FOUND, "no such instance on this node");
  else if (all->count >= LOG_STREAMS_MAX)
    err_set(&err, ERR_BUSY, "this node has reached the limit of %u log streams", LOG_STREAMS_MAX);
  else
    s = stream_new(all, instance, what, &err);
  if (!s) {
    bus_fail(call, &err);
    return;
  }
  s->call = call;
  all->count++;
  bus_answer_on(call, &ops, s);
}

struct log_stream *log_streams_open_local(struct log_streams *all, const char *instance, const Node__ReadLogs *what, const struct log_sink_ops *ops,
                                          void *arg, struct err *err) {
  struct log_stream *s = stream_new(all, instance, what, err);
  if (s) {
    s->sink = ops;
    s->sink_arg = arg;
  }
  return s;
}

struct log_stream *log_streams_open_polled(struct log_streams *all, const char *container, const struct log_mark *mark,
                                           const struct log_sink_ops *ops, void *arg) {
  struct log_stream *s = add_stream(all, "");
  snprintf(s->container, sizeof s->container, "%s", container);
  s->polled = true;
  s->mark = *mark;
  s->from = mark->ns ? FROM_MARK : FROM_START;
  s->sink = ops;
  s->sink_arg = arg;
  return s;
}

/* Docker makes several system calls for each line in the window, so the window closely follows the log's rate. */
void log_stream_poll(struct log_stream *s) {
  int64_t period = loop_now(s->all->agent->loop) - s->began;
  double scale = s->period ? (double)period / (double)s->period : 1;
  uint64_t expected = (uint64_t)((double)s->fresh * MIN(scale, 8));

  s->period = period;
  s->window = expected + expected / 16 + POLLED_WINDOW_MIN;
  log_stream_read_in(s, 0);
}

void log_stream_ready(struct log_stream *s) {
  on_ready(s);
}

void log_stream_close(struct log_stream *s) {
  if (s)
    stream_free(s);
}

void log_streams_changed(struct log_streams *all) {
  for (struct log_stream *s = all->streams, *next; s; s = next) {
    next = s->next;
    const struct agent_instance *i = instance_of(s);
    bool same = i && i->c.state == s->seen_state && i->phase == s->seen_phase && strcmp(i->c.id, s->container) == 0;
    if (s->follow && !s->read && !same) {
      log_feed_unsubscribe(s);
      log_stream_read_in(s, 0);
    }
  }
}

/* ---- delayed removals ---- */

static struct log_readers readers_of(void *arg, const char *instance) {
  const struct log_streams *all = arg;
  struct log_readers readers = {0};
  for (const struct log_stream *s = all->streams; s; s = s->next) {
    if (strcmp(s->instance, instance) != 0)
      continue;

    readers.behind |= !s->caught_up;
    readers.follower_behind |= !s->caught_up && s->call && s->follow;
    readers.lines += s->lines;
  }
  return readers;
}

static void on_removal_due(void *arg, const struct agent_action *removal) {
  const struct log_streams *all = arg;
  all->remove_container(all->arg, removal);
}

bool log_streams_hold(struct log_streams *all, const struct agent_action *removal) {
  bool any = false;
  for (struct log_stream *s = all->streams; s; s = s->next)
    any |= strcmp(s->instance, removal->instance) == 0 && strcmp(s->container, removal->container) == 0;
  if (!any)
    return false;

  delayed_removals_add(&all->removals, removal);
  for (struct log_stream *s = all->streams; s; s = s->next)
    if (strcmp(s->instance, removal->instance) == 0) {
      s->caught_up = false;
      log_feed_unsubscribe(s);
      if (!s->read && !s->starved)
        loop_timer_in(all->agent->loop, &s->again, 0);
    }
  return true;
}

/* ---- all streams ---- */

struct log_streams *log_streams_open(struct agent_context *agent, log_removal_fn *remove_container, void *arg) {
  static const struct delayed_removals_ops ops = {.readers = readers_of, .remove_container = on_removal_due};
  struct log_streams *all = xcalloc(1, sizeof *all);
  all->agent = agent;
  all->remove_container = remove_container;
  all->arg = arg;
  all->removals = (struct delayed_removals){.agent = agent, .ops = &ops, .arg = all};
  return all;
}

void log_streams_close(struct log_streams *all) {
  if (!all)
    return;
  delayed_removals_clear(&all->removals);
  struct err err;
  err_set(&err, ERR_UNAVAILABLE, "the agent is shutting down");
  while (all->streams)
    end_stream(all->streams, &err);
  free(all);
}
