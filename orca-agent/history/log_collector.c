#include "orca-agent/history/log_collector.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/sandbox_name.h"

#define POLL_MIN (50 * NS_PER_MS)
#define POLL_BUSY (2 * NS_PER_SEC) /* the longest interval after a read with new lines */
#define POLL_IDLE (5 * NS_PER_SEC)
#define WRITE_AFTER (30 * NS_PER_SEC)  /* larger blocks compress better */
#define READ_TIMEOUT (60 * NS_PER_SEC) /* without a new line */
#define READ_RETRY NS_PER_SEC
#define READ_ATTEMPTS 3u /* then a flush no longer waits */
#define STORE_RETRY (10 * NS_PER_SEC)
#define READS_MAX 8u     /* concurrent polls; flushes do not wait for a turn */
#define BACKFILLS_MAX 2u /* of those, first reads of containers that are older than BACKFILL_AGE */
#define BACKFILL_AGE (60 * NS_PER_SEC)
#define RECORD_OVERHEAD 32u /* bytes per line in Docker's files */

struct log_collector {
  struct log_collectors *all;
  struct log_collector *next;
  char instance[INSTANCE_ID_MAX], container[AGENT_CONTAINER_ID], project[64], service[64];
  struct loop_timer timer;

  /* The container, as the core last saw it. */
  enum agent_cstate state;
  int64_t started_ns;
  bool gone;

  /* Each flush ticket passes through these stages. */
  uint64_t requested, in_read, read, in_write, stored;
  uint64_t drain; /* the ticket after which the segment is closed; 0: none */

  struct log_stream *stream;
  bool reading, backfilling, paused;
  bool stopped_during_read; /* the container has not run since the last read started */
  bool complete;            /* and that read succeeded */
  bool first_read;          /* the read started without a mark */
  int64_t first_ns;         /* of that read's first line */
  int64_t read_at, read_deadline, last_read, interval;
  uint64_t read_bytes;
  unsigned read_failures;

  struct log_append filling;
  int64_t write_at, open_at;
  bool is_open;
  bool ended; /* the stored series is closed, and no line has followed */
  char store_error[200];

  struct log_job job;
  struct log_series series; /* this and `writing` belong to the job while it is busy */
  struct log_append writing;
};

static int64_t now_of(const struct log_collector *c) {
  return loop_now(c->all->agent->loop);
}

static void schedule(struct log_collector *c) {
  loop_timer_in(c->all->agent->loop, &c->timer, 0);
}

static void notify_owner(struct log_collectors *all) {
  loop_timer_in(all->agent->loop, &all->changed, 0);
}

static bool has_data(const struct log_append *append) {
  return log_batch_size(&append->lines) || append->gap.max_ns;
}

static void add_gap(struct log_collector *c, int64_t from_ns, int64_t to_ns) {
  log_block_extend(&c->filling.gap, from_ns);
  log_block_extend(&c->filling.gap, to_ns);
}

/* ---- reading ---- */

static void end_read(struct log_collector *c) {
  c->all->reading -= c->reading;
  c->all->backfilling -= c->backfilling;
  c->reading = c->backfilling = c->paused = false;
}

static void close_stream(struct log_collector *c) {
  log_stream_close(c->stream);
  c->stream = NULL;
  end_read(c);
}

static int on_lines(void *arg, const Node__LogChunk *chunk) {
  struct log_collector *c = arg;
  struct log_append *to = &c->filling;
  if (log_batch_size(&to->lines) >= LOG_BLOCK_TARGET) {
    c->paused = true;
    return 1;
  }

  c->read_deadline = now_of(c) + READ_TIMEOUT;
  if (!has_data(to))
    c->write_at = now_of(c) + WRITE_AFTER;
  if (chunk->lost && chunk->n_lines)
    add_gap(c, to->mark.ns, chunk->lines[0]->ns);

  int64_t cutoff_ns = MAX(loop_wall(c->all->agent->loop) - c->all->worker.settings.retention_ns, 1);
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    if (!to->mark.ns)
      c->first_ns = line->ns;
    if (line->ns >= cutoff_ns)
      log_batch_add(&to->lines, &(struct log_line){line->ns, line->err, line->partial, line->text.data, line->text.len});
    log_mark_seen(&to->mark, line->err, line->ns);
    c->read_bytes += line->text.len + RECORD_OVERHEAD;
    c->ended = false;
  }

  if (log_batch_size(&to->lines) >= LOG_BLOCK_TARGET)
    schedule(c);
  return 0;
}

/* The interval doubles up to its limit, but lets the log grow by only an eighth of a file. */
static int64_t next_interval(const struct log_collector *c) {
  int64_t interval = MIN(2 * c->interval, POLL_IDLE);
  if (c->read_bytes) {
    double safe = (double)(now_of(c) - c->last_read) * (double)c->all->worker.settings.max_size / 8 / (double)c->read_bytes;
    interval = MIN(interval, POLL_BUSY);
    interval = (int64_t)MIN((double)interval, safe);
  }
  return MAX(interval, POLL_MIN);
}

/* Without a mark, only the size of the log shows that its beginning may have been deleted. */
static bool may_have_rotated(const struct log_collector *c) {
  const struct log_settings *settings = &c->all->worker.settings;
  if (!c->first_read || !c->read_bytes)
    return false;

  /* A single file is truncated, so any size is possible once the container has run unobserved. */
  if (settings->max_files == 1)
    return c->backfilling || c->read_bytes >= settings->max_size;
  return c->read_bytes >= settings->max_size * (settings->max_files - 1);
}

static void on_caught_up(void *arg) {
  struct log_collector *c = arg;
  if (may_have_rotated(c))
    add_gap(c, MIN(c->started_ns, c->first_ns), c->first_ns);
  end_read(c);

  c->read = c->in_read;
  c->complete = c->stopped_during_read;
  c->read_failures = 0;
  c->interval = next_interval(c);
  c->last_read = now_of(c);
  c->read_at = c->last_read + c->interval;
  schedule(c);
}

static void fail_read(struct log_collector *c, enum err_code code, const char *message) {
  close_stream(c);
  if (code == ERR_NOT_FOUND || code == ERR_CONFLICT) /* the container was removed, or is being removed */
    c->read_failures = READ_ATTEMPTS;
  else if (++c->read_failures == READ_ATTEMPTS)
    log_warn("failed to read a log for the history", "instance", c->instance, "error", message);

  c->read_at = now_of(c) + (c->read_failures < READ_ATTEMPTS ? READ_RETRY : POLL_IDLE);
  notify_owner(c->all);
  schedule(c);
}

static void on_stream_failed(void *arg, const struct err *why) {
  struct log_collector *c = arg;
  c->stream = NULL;
  fail_read(c, why->code, why->msg);
}

static bool needs_backfill(const struct log_collector *c) {
  return !c->stream && !c->filling.mark.ns && c->started_ns && loop_wall(c->all->agent->loop) - c->started_ns > BACKFILL_AGE;
}

static void start_read(struct log_collector *c) {
  static const struct log_sink_ops ops = {.push = on_lines, .end = on_stream_failed, .caught_up = on_caught_up};
  c->reading = true;
  c->all->reading++;
  c->backfilling = needs_backfill(c);
  c->all->backfilling += c->backfilling;
  c->in_read = c->requested;
  c->stopped_during_read = c->gone || c->state == AGENT_C_EXITED || c->state == AGENT_C_CREATED;
  c->first_read = !c->filling.mark.ns;
  c->read_bytes = 0;
  c->read_deadline = now_of(c) + READ_TIMEOUT;

  if (c->stream)
    log_stream_poll(c->stream);
  else
    c->stream = log_streams_open_polled(c->all->streams, c->container, &c->filling.mark, &ops, c);
}

/* Returns the time of the next step. */
static int64_t step_read(struct log_collector *c) {
  int64_t now = now_of(c);
  if (c->reading && now >= c->read_deadline)
    fail_read(c, ERR_TIMEOUT, "Docker or the disk is not responding");
  if (c->reading)
    return c->read_deadline;

  if (c->gone && !c->complete && (c->ended || c->read_failures >= READ_ATTEMPTS)) {
    if (!c->ended)
      add_gap(c, MAX(c->filling.mark.ns, c->started_ns), loop_wall(c->all->agent->loop));
    c->complete = true;
  }
  if (c->complete) {
    c->read = c->requested;
    return INT64_MAX;
  }

  if (c->all->agent->core->docker == AGENT_DOCKER_DOWN) /* the API version is negotiated again first */
    return now + READ_RETRY;

  bool urgent = c->read < c->requested && !c->read_failures;
  if (!urgent && now < c->read_at)
    return c->read_at;
  if (!urgent && (c->all->reading >= READS_MAX || (needs_backfill(c) && c->all->backfilling >= BACKFILLS_MAX)))
    return now + POLL_MIN;

  start_read(c);
  return c->read_deadline;
}

/* ---- storing ---- */

static void collector_free(struct log_collector *c) {
  LIST_UNLINK(c->all->list, c);
  close_stream(c);
  loop_timer_cancel(c->all->agent->loop, &c->timer);
  log_batch_free(&c->filling.lines);
  log_batch_free(&c->writing.lines);
  notify_owner(c->all);
  free(c);
}

static void submit(struct log_collector *c, struct log_job job) {
  c->job = job;
  c->job.arg = c;
  log_worker_submit(&c->all->worker, &c->job);
}

static void fail_store(struct log_collector *c, const struct err *why) {
  if (!*c->store_error)
    log_warn("failed to store log history", "instance", c->instance, "error", why->msg);
  snprintf(c->store_error, sizeof c->store_error, "%.199s", why->sys_errno ? strerror(why->sys_errno) : why->msg);

  close_stream(c);
  log_batch_free(&c->filling.lines);
  c->is_open = c->complete = false;
  c->read = c->stored;
  c->open_at = now_of(c) + STORE_RETRY;
  notify_owner(c->all);
}

static int run_open(struct log_store *store, void *arg, struct err *err) {
  struct log_collector *c = arg;
  return log_store_open_series(store, &c->series, err);
}

static void on_opened(void *arg, const struct err *why) {
  struct log_collector *c = arg;
  schedule(c);
  if (why) {
    fail_store(c, why);
    return;
  }

  c->is_open = true;
  c->store_error[0] = 0;
  c->ended = c->series.last.summary.flags & LOG_BLOCK_END;
  c->filling = (struct log_append){.mark = log_block_mark(&c->series.last.summary)};
}

static int run_append(struct log_store *store, void *arg, struct err *err) {
  struct log_collector *c = arg;
  return log_store_append(store, &c->series, &c->writing, err);
}

static void on_appended(void *arg, const struct err *why) {
  struct log_collector *c = arg;
  log_batch_free(&c->writing.lines);
  schedule(c);
  if (why) {
    fail_store(c, why);
    return;
  }

  c->ended = c->writing.end && !has_data(&c->filling);
  c->stored = c->in_write;
  notify_owner(c->all);
}

static int run_abandon(struct log_store *store, void *arg, struct err *err) {
  const struct log_collector *c = arg;
  return c->series.last.name.created_ms ? log_store_abandon(store, &c->series, err) : 0;
}

static void on_abandoned(void *arg, const struct err *why) {
  struct log_collector *c = arg;
  log_warn("a container was removed before its log was stored", "instance", c->instance, "error", why ? why->msg : c->store_error);
  c->all->has_orphans = true;
  collector_free(c);
}

static void identify(struct log_collector *c) {
  const struct agent_instance *i = agent_core_find(c->all->agent->core, c->instance);
  struct log_segment_name *name = &c->series.last.name;
  if (name->created_ms || c->gone || !i || !i->assigned || !i->assigned->instance)
    return;

  name->revision = i->assigned->instance->revision;
  name->member = i->assigned->instance->member;
  name->created_ms = agent_instance_created_ms(i);
}

/* step_open() and step_write() return the time of the next step. */
static int64_t step_open(struct log_collector *c) {
  if (c->gone && *c->store_error) {
    submit(c, (struct log_job){.run = run_abandon, .done = on_abandoned});
    return INT64_MAX;
  }
  if (now_of(c) < c->open_at)
    return c->open_at;

  identify(c);
  submit(c, (struct log_job){.run = run_open, .done = on_opened});
  return INT64_MAX;
}

static int64_t step_write(struct log_collector *c) {
  bool end = c->drain > c->stored && c->read >= c->drain && c->complete && !c->ended;
  if (!end && !has_data(&c->filling)) {
    if (c->stored < c->read)
      notify_owner(c->all);
    c->stored = c->read;
    return INT64_MAX;
  }
  if (c->stored == c->read && log_batch_size(&c->filling.lines) < LOG_BLOCK_TARGET && now_of(c) < c->write_at)
    return c->write_at;

  c->writing = c->filling;
  c->writing.end = end;
  c->filling = (struct log_append){.mark = c->writing.mark};
  c->in_write = c->read;
  submit(c, (struct log_job){.run = run_append, .done = on_appended, .urgent = c->drain > c->stored});

  if (c->paused) {
    c->paused = false;
    log_stream_ready(c->stream);
  }
  return INT64_MAX;
}

static void step(void *arg) {
  struct log_collector *c = arg;
  if (!c->all->worker.settings.retention_ns && !c->job.busy) {
    collector_free(c);
    return;
  }

  int64_t next = c->is_open ? step_read(c) : INT64_MAX;
  if (!c->job.busy) {
    int64_t store_at = c->is_open ? step_write(c) : step_open(c);
    next = MIN(next, store_at);
  }

  if (c->gone && c->stored >= c->drain && !c->job.busy)
    collector_free(c);
  else if (next != INT64_MAX && !loop_timer_is_set(&c->timer))
    loop_timer_at(c->all->agent->loop, &c->timer, next);
}

/* ---- flushes ---- */

static void request_flush(struct log_collector *c, uint64_t ticket) {
  c->requested = ticket;
  c->read_failures = MIN(c->read_failures, READ_ATTEMPTS - 1);
  c->read_at = c->open_at = 0;
  schedule(c);
}

static bool is_of_service(const struct log_collector *c, const char *project, const char *service) {
  return strcmp(c->project, project) == 0 && strcmp(c->service, service) == 0;
}

uint64_t log_collectors_flush(struct log_collectors *all, const char *project, const char *service) {
  all->ticket++;
  for (struct log_collector *c = all->list; c; c = c->next)
    if (is_of_service(c, project, service))
      request_flush(c, all->ticket);
  return all->ticket;
}

uint64_t log_collector_drain(struct log_collector *c) {
  c->drain = ++c->all->ticket;
  if (!c->gone) /* the container may have run without the core's knowledge */
    c->complete = c->stopped_during_read = false;
  request_flush(c, c->drain);
  return c->drain;
}

bool log_collector_is_flushing(const struct log_collector *c, uint64_t ticket) {
  bool failed = c->is_open ? c->read_failures >= READ_ATTEMPTS : c->open_at != 0;
  return c->stored < ticket && (c->gone || !failed);
}

bool log_collectors_are_flushing(const struct log_collectors *all, const char *project, const char *service, uint64_t ticket) {
  for (const struct log_collector *c = all->list; c; c = c->next)
    if (is_of_service(c, project, service) && log_collector_is_flushing(c, ticket))
      return true;
  return false;
}

const char *log_collector_problem(const struct log_collector *c, uint64_t ticket) {
  if (c->stored >= ticket || c->ended)
    return NULL;
  if (*c->store_error)
    return c->store_error;
  return c->read_failures ? "Docker did not return the log" : "the agent is still reading the log";
}

/* ---- containers ---- */

struct log_collector *log_collectors_find(const struct log_collectors *all, const char *container) {
  struct log_collector *c = all->list;
  while (c && strcmp(c->container, container) != 0)
    c = c->next;
  return c;
}

char *log_collectors_containers(const struct log_collectors *all) {
  AUTO_BUF struct buf ids = BUF_INIT(SIZE_MAX / 2);
  for (const struct log_collector *c = all->list; c; c = c->next)
    if (buf_printf(&ids, "%.12s ", c->container) < 0)
      out_of_memory();
  return xstrdup(buf_str(&ids));
}

/* A sandbox runs on production data, and nobody can read its logs after its deletion. */
static bool has_history(const struct agent_instance *i) {
  return i->c.id[0] && !agent_instance_needs_client(i) && !project_is_sandbox(i->project);
}

static void add_collector(struct log_collectors *all, const struct agent_instance *i) {
  struct log_collector *c = xmalloc(sizeof *c);
  *c = (struct log_collector){.all = all,
                              .next = all->list,
                              .timer = {.cb = step, .arg = c},
                              .state = i->c.state,
                              .started_ns = i->c.started_ns,
                              .requested = all->ticket,
                              .last_read = loop_now(all->agent->loop)};
  memcpy(c->instance, i->id, sizeof c->instance);
  memcpy(c->container, i->c.id, sizeof c->container);
  memcpy(c->project, i->project, sizeof c->project);
  memcpy(c->service, i->service, sizeof c->service);

  struct log_segment_name *name = &c->series.last.name;
  snprintf(c->series.service, sizeof c->series.service, "%.63s.%.63s", i->project, i->service);
  snprintf(name->container, sizeof name->container, "%.12s", i->c.id);
  snprintf(name->sidecar, sizeof name->sidecar, "%.63s", i->sidecar);
  name->number = i->number;
  identify(c);

  all->list = c;
  schedule(c);
}

static void follow_container(struct log_collector *c) {
  const struct agent_instance *i = agent_core_find(c->all->agent->core, c->instance);
  bool was_gone = c->gone;
  bool is_gone = !i || !has_history(i) || strcmp(i->c.id, c->container) != 0;
  c->gone = is_gone;
  if (is_gone && !was_gone)
    log_collector_drain(c);
  if (is_gone || (!was_gone && i->c.state == c->state && i->c.started_ns == c->started_ns))
    return;

  c->state = i->c.state;
  c->started_ns = i->c.started_ns;
  if (c->state == AGENT_C_RUNNING)
    c->ended = false;
  c->complete = c->stopped_during_read = false;
  c->read_at = c->interval = 0;
  schedule(c);
}

void log_collectors_update(struct log_collectors *all) {
  const struct agent_core *core = all->agent->core;
  bool enabled = all->worker.settings.retention_ns != 0;
  size_t followed = 0, wanted = 0;
  for (struct log_collector *c = all->list; c; c = c->next) {
    follow_container(c);
    followed += !c->gone;
    if (!enabled)
      schedule(c);
  }

  for (size_t i = 0; enabled && i < core->count; i++)
    wanted += has_history(core->instances[i]);
  for (size_t i = 0; followed < wanted && i < core->count; i++)
    if (has_history(core->instances[i]) && !log_collectors_find(all, core->instances[i]->c.id))
      add_collector(all, core->instances[i]);
}

void log_collectors_free(struct log_collectors *all) {
  for (struct log_collector *c = all->list, *next; c; c = next) {
    next = c->next;
    collector_free(c);
  }
}
