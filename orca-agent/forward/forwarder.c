#include "orca-agent/forward/forwarder.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/http/post_link.h"
#include "common/log.h"
#include "common/logs/mark.h"
#include "common/logs/request_files.h"
#include "orca-agent/forward/log_format.h"
#include "orca-agent/forward/positions.h"
#include "orca-agent/forward/spool.h"
#include "orca-agent/forward/syslog_link.h"
#include "orca-agent/forward/whole_lines.h"
#include "orca-agent/logs/log_stream.h"

#define TARGETS_MAX 4u
#define SOURCES_MAX 1000u
#define BATCH ((size_t)512 << 10)     /* a body is sent at this size, */
#define BATCH_MAX ((size_t)3 << 20)   /* and never larger, also with the longest lines in JSON's escapes */
#define BATCH_TIME NS_PER_SEC         /* or after this time */
#define OUTAGE_TIME (10 * NS_PER_SEC) /* fewer files on disk */
#define ANSWER_TIMEOUT (30 * NS_PER_SEC)
#define RETRY_MIN NS_PER_SEC
#define RETRY_MAX (30 * NS_PER_SEC)
#define BUFFER (UINT64_C(256) << 20)
#define REQUESTS "requests" /* the name of their position */
#define REQUESTS_EVERY NS_PER_SEC
#define LINE_END_WAIT (5 * NS_PER_SEC) /* then the beginning of a long line is forwarded as it is */
#define FINISH_TIME (2 * NS_PER_SEC)

struct source { /* one log for one target */
  struct target *target;
  char instance[INSTANCE_ID_MAX];
  struct log_stream *stream; /* NULL: it has ended */
  struct whole_lines lines;  /* `passed`: the last line in `filling`, or before it */
  struct loop_timer line_end;
  struct log_mark sent; /* the last line in `body` */
  bool waits;           /* for room */
  bool failed;          /* its reader has, and begins again */
  struct source *next;
};

struct target {
  struct forwarder *forwarder;
  Model__LogTargetType type;
  char url[1100];
  struct source *sources;
  size_t source_count;
  struct positions positions; /* what the target has taken, or the disk */
  struct spool spool;
  struct buf filling, body; /* body: on its way, or to be sent again */
  int64_t filling_since;
  bool sending, from_spool;
  unsigned failures;
  struct http_request *request;
  struct syslog_link *syslog;
  struct post_link *post;                       /* for https:// */
  struct loop_timer flush, retry;               /* when `filling` is due; when a target that has failed is tried again */
  struct log_mark requests_seen, requests_sent; /* places in the proxy's request files, as of a source */
  struct loop_timer requests;
  bool requests_failed;
  struct target *next;
};

struct forwarder {
  struct agent_context *agent;
  struct log_streams *logs;
  forwarder_login_fn *get_login;
  void *arg;
  struct target *targets;
  bool ending;
};

static void work(struct target *t);

static uint64_t limit_of(const struct forwarder *f) {
  const Model__LogRotation *logs = f->agent->core->cluster ? f->agent->core->cluster->logs : NULL;
  return logs ? PB_GET(logs, buffer, BUFFER) : BUFFER;
}

static void set_timer(struct target *t, struct loop_timer *timer, int64_t delay) {
  loop_timer_in(t->forwarder->agent->loop, timer, delay);
}

/* ---- positions ---- */

/* What `body` has is safe: taken, or on disk. */
static void save_positions(struct target *t) {
  struct err err;
  for (const struct source *s = t->sources; s; s = s->next)
    if (s->sent.ns)
      positions_set(&t->positions, s->instance, &s->sent);
  if (t->requests_sent.ns)
    positions_set(&t->positions, REQUESTS, &t->requests_sent);
  if (positions_save(&t->positions, &err) < 0)
    log_warn("failed to save the log forwarding position", "target", t->url, "error", err.msg);
}

static void wake_sources(struct target *t) {
  for (struct source *s = t->sources; s; s = s->next) {
    if (!s->waits || !s->stream)
      continue;
    s->waits = false;
    log_stream_ready(s->stream);
  }
}

/* ---- sending ---- */

static void end_body(struct target *t) {
  if (t->from_spool)
    spool_remove(&t->spool);
  else
    save_positions(t);
  if (t->body.len < BATCH) /* a log that goes on as fast needs the memory again at once */
    buf_free(&t->body);
  buf_reset(&t->body);
  t->from_spool = false;
}

/* status: of HTTP; 0: there was no answer. */
static void on_sent(void *arg, int status, const char *why) {
  struct target *t = arg;
  char text[16];
  snprintf(text, sizeof text, "%d", status);
  t->sending = false;
  t->request = NULL;
  bool taken = status >= 200 && status < 300,
       never = status >= 400 && status < 500 && status != 401 && status != 403 && status != 408 && status != 429;
  if (taken || never) {
    if (never)
      log_warn("a log target rejected lines; dropping them", "target", t->url, "status", text, "error", why);
    else if (t->failures)
      log_info("a log target is accepting lines again", "target", t->url);
    t->failures = 0;
    end_body(t);
    work(t);
    return;
  }
  if (!t->failures++)
    log_warn("a log target is unavailable; buffering lines", "target", t->url, "status", status ? text : NULL, "error", why);
  if (t->from_spool) { /* it is still on disk */
    buf_reset(&t->body);
    t->from_spool = false;
  }
  int64_t delay = RETRY_MIN << (t->failures > 5 ? 5 : t->failures - 1);
  set_timer(t, &t->retry, delay < RETRY_MAX ? delay : RETRY_MAX);
}

static void on_http(void *arg, const struct http_answer *answer, const struct err *err) {
  char text[200];
  snprintf(text, sizeof text, "%.190s", err ? err->msg : (const char *)answer->body);
  pb_make_utf8(text);
  on_sent(arg, err ? 0 : answer->status, text);
}

static void on_syslog(void *arg, const struct err *why) {
  on_sent(arg, why ? 0 : 200, why ? why->msg : "");
}

static void on_login(void *arg, const char *user, const char *password) {
  post_link_login(arg, user, password);
}

static int ask_for_login(void *arg, struct post_link *l, const char *url, struct err *err) {
  const struct target *t = arg;
  return t->forwarder->get_login(t->forwarder->arg, url, on_login, l, err);
}

static void send_body(struct target *t) {
  static const char *const headers[] = {"Content-Type: application/json", NULL};
  char url[1200];
  struct err err;
  t->sending = true;
  if (t->syslog) {
    syslog_link_send(t->syslog, &t->body);
    return;
  }
  if (t->post) {
    post_link_send(t->post, log_format_path(t->type), &t->body);
    return;
  }
  snprintf(url, sizeof url, "%s%s", t->url, log_format_path(t->type));
  t->request = http_start(t->forwarder->agent->http,
                          &(struct http_options){.method = "POST",
                                                 .url = url,
                                                 .headers = headers,
                                                 .body = t->body.data,
                                                 .body_len = t->body.len,
                                                 .timeout_ns = ANSWER_TIMEOUT,
                                                 .max_body = 65536,
                                                 .done = on_http,
                                                 .arg = t},
                          &err);
  if (!t->request)
    on_sent(t, 0, err.msg);
}

/* Turns `filling` into `body`, when it is due. */
static bool close_filling(struct target *t) {
  int64_t now = loop_now(t->forwarder->agent->loop);
  if (!t->filling.len || (t->filling.len < BATCH && now < t->filling_since + (t->failures ? OUTAGE_TIME : BATCH_TIME) && !t->forwarder->ending))
    return false;
  log_format_end(t->type, &t->filling);
  struct buf empty = t->body;
  t->body = t->filling;
  t->filling = empty;
  for (struct source *s = t->sources; s; s = s->next)
    s->sent = s->lines.passed;
  t->requests_sent = t->requests_seen;
  return true;
}

/* A body that was not taken goes to disk, so that reading goes on. */
static bool spool_body(struct target *t) {
  struct err err;
  if (spool_add(&t->spool, &t->body, limit_of(t->forwarder), &err) < 0) {
    if (err.code != ERR_NO_SPACE)
      log_warn("failed to buffer forwarded logs on disk", "target", t->url, "error", err.msg);
    return false;
  }
  end_body(t);
  return true;
}

static void work(struct target *t) {
  struct err err;
  if (t->sending)
    return;
  bool rests = loop_timer_is_set(&t->retry);
  /* While the target is not well, or has still to take what is on disk, everything new goes there too: lines stay in order. */
  while ((t->failures || t->spool.first != t->spool.next) && (t->body.len || close_filling(t)) && spool_body(t))
    ;
  if (!rests && !t->body.len && t->spool.first != t->spool.next) {
    if (spool_read(&t->spool, &t->body, &err) < 0) {
      log_warn("skipping an unreadable log buffer file", "target", t->url, "error", err.msg);
      spool_remove(&t->spool);
      buf_free(&t->body);
      t->body = BUF_INIT(BATCH_MAX);
    } else {
      t->from_spool = true;
    }
  }
  if (!rests && (t->body.len || close_filling(t)))
    send_body(t);
  wake_sources(t);
  if (t->filling.len && !t->sending && !loop_timer_is_set(&t->flush))
    set_timer(t, &t->flush, BATCH_TIME);
}

/* ---- lines ---- */

static void add_chunk(struct target *t, const struct log_origin *origin, const Node__LogChunk *chunk) {
  if (!t->filling.len) {
    log_format_begin(t->type, &t->filling);
    t->filling_since = loop_now(t->forwarder->agent->loop);
  }
  log_format_chunk(t->type, origin, chunk, &t->filling);
}

static void add_lines(void *arg, const Node__LogChunk *chunk) {
  const struct source *s = arg;
  const struct agent_core *core = s->target->forwarder->agent->core;
  const struct agent_instance *i = agent_core_find(core, s->instance);
  char project[64], service[64];
  snprintf(project, sizeof project, "%.*s", (int)strcspn(s->instance, "/"), s->instance);
  const char *name = s->instance + strlen(project) + 1;
  snprintf(service, sizeof service, "%.*s", (int)strcspn(name, "."), name);
  add_chunk(s->target, &(struct log_origin){i ? i->project : project, i ? i->service : service, s->instance, core->node}, chunk);
}

static void send_when_due(struct target *t) {
  if (!t->sending && t->filling.len >= BATCH)
    set_timer(t, &t->flush, 0); /* not from within the reader */
  else if (!t->sending && !loop_timer_is_set(&t->flush))
    set_timer(t, &t->flush, BATCH_TIME);
}

static void on_line_end_timer(void *arg) {
  struct source *s = arg;
  struct target *t = s->target;
  if (t->forwarder->ending || t->filling.len >= BATCH || (s->stream && s->waits)) { /* the rest may be there, and wait for room */
    set_timer(t, &s->line_end, LINE_END_WAIT);
    return;
  }
  whole_lines_flush(&s->lines, add_lines, s);
  send_when_due(t);
}

static int on_push(void *arg, const Node__LogChunk *chunk) {
  struct source *s = arg;
  struct target *t = s->target;
  if (!chunk->n_lines)
    return 0;
  if (t->forwarder->ending || t->filling.len >= BATCH) {
    s->waits = true;
    return 1;
  }
  if (chunk->lost)
    log_warn("log lines were rotated away before they were forwarded: raise [logs] max_size", "instance", s->instance, "target", t->url);
  const struct whole_lines before = s->lines;
  whole_lines_add(&s->lines, chunk, add_lines, s);
  if (buf_failed(&t->filling)) {
    log_error("out of memory for log forwarding", "target", t->url);
    s->lines.read = before.read;
    s->lines.passed = before.passed;
    return 1;
  }
  if (!whole_lines_waiting(&s->lines))
    loop_timer_cancel(t->forwarder->agent->loop, &s->line_end);
  else if (PB_GET(chunk->lines[chunk->n_lines - 1], partial, false) || !loop_timer_is_set(&s->line_end))
    set_timer(t, &s->line_end, LINE_END_WAIT);
  send_when_due(t);
  return 0;
}

static void on_end(void *arg, const struct err *why) {
  struct source *s = arg;
  s->stream = NULL;
  s->failed = why != NULL;
  if (why && !s->target->forwarder->agent->closing)
    set_timer(s->target, &s->target->flush, RETRY_MIN);
}

/* ---- the proxy's request log ---- */

static void add_request(struct target *t, const struct request_line *request) {
  char instance[INSTANCE_ID_MAX];
  Node__LogLine line = NODE__LOG_LINE__INIT, *lines[] = {&line};
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  PB_SET(&line, ns, request->ns);
  PB_SET(&line, text, ((ProtobufCBinaryData){.len = request->len, .data = (uint8_t *)(uintptr_t)request->text}));
  chunk.lines = lines;
  chunk.n_lines = 1;
  snprintf(instance, sizeof instance, "%s/%s/" REQUESTS, request->project, request->service);
  add_chunk(t, &(struct log_origin){request->project, request->service, instance, t->forwarder->agent->core->node}, &chunk);
}

/* Adds the next lines to `filling`. Returns false when there are none. */
static bool read_requests(struct target *t) {
  struct buf lines = BUF_INIT(REQUEST_READ_MAX + 1);
  struct request_line request;
  struct err err;
  int rc = request_files_read(t->forwarder->agent->daemon->config.run_dir, &t->requests_seen, &lines, &err);
  if (rc < 0 && !t->requests_failed)
    log_warn("failed to forward the request log", "error", err.msg);
  if (rc > 0)
    log_warn("request log lines were removed before they were forwarded", "target", t->url);
  t->requests_failed = rc < 0;
  size_t at = 0;
  while (t->filling.len < BATCH && request_files_next_line(&lines, &at, &request))
    add_request(t, &request);
  t->requests_seen.count -= (uint32_t)(lines.len - at); /* what had no room is read again */
  buf_free(&lines);
  return at != 0;
}

static void on_requests(void *arg) {
  struct target *t = arg;
  bool any = false;
  while (!t->forwarder->ending && t->filling.len < BATCH && read_requests(t))
    any = true;
  set_timer(t, &t->requests, t->filling.len >= BATCH && !t->failures ? REQUESTS_EVERY / 20 : REQUESTS_EVERY);
  if (any)
    work(t);
}

/* ---- what is read ---- */

/* From the last line that was read on. */
static int start_reader(struct source *s, struct err *err) {
  static const struct log_sink_ops ops = {.push = on_push, .end = on_end};
  Node__ReadLogs what = NODE__READ_LOGS__INIT;
  PB_SET(&what, follow, true);
  if (s->lines.read.ns) {
    PB_SET(&what, after_ns, s->lines.read.ns);
    PB_SET(&what, after_count, s->lines.read.count);
    PB_SET(&what, after_err, s->lines.read.err);
  }
  s->failed = s->waits = false;
  s->stream = log_streams_open_local(s->target->forwarder->logs, s->instance, &what, &ops, s, err);
  return s->stream ? 0 : -1;
}

static void open_source(struct target *t, const struct agent_instance *i) {
  struct source *s = t->source_count < SOURCES_MAX ? xcalloc(1, sizeof *s) : NULL;
  const struct log_mark *mark = positions_get(&t->positions, i->id);
  struct err err;
  if (!s)
    return;
  s->target = t;
  s->line_end = (struct loop_timer){.cb = on_line_end_timer, .arg = s};
  snprintf(s->instance, sizeof s->instance, "%s", i->id);
  if (mark)
    s->lines.read = s->lines.passed = s->sent = *mark;
  if (start_reader(s, &err) < 0) {
    log_warn("failed to forward a log", "instance", s->instance, "error", err.msg);
    free(s);
    return;
  }
  s->next = t->sources;
  t->sources = s;
  t->source_count++;
}

static void on_timer(void *arg) {
  struct target *t = arg;
  struct err err;
  for (struct source *s = t->sources; s; s = s->next)
    if (s->failed && start_reader(s, &err) < 0)
      s->failed = true;
  work(t);
}

static bool has_source(const struct target *t, const char *instance) {
  for (const struct source *s = t->sources; s; s = s->next)
    if (strcmp(s->instance, instance) == 0)
      return true;
  return false;
}

/* A source is forgotten when its instance is gone and all of its lines are safe. */
static void drop_sources(struct target *t, bool all) {
  for (struct source **at = &t->sources; *at;) {
    struct source *s = *at;
    const struct log_mark *safe = positions_get(&t->positions, s->instance);
    bool over = !s->stream && !whole_lines_waiting(&s->lines) && !agent_core_find(t->forwarder->agent->core, s->instance) &&
                (!s->lines.read.ns || (safe && safe->ns == s->lines.read.ns));
    if (!all && !over) {
      at = &s->next;
      continue;
    }
    *at = s->next;
    t->source_count--;
    log_stream_close(s->stream);
    loop_timer_cancel(t->forwarder->agent->loop, &s->line_end);
    whole_lines_fini(&s->lines);
    if (!all)
      positions_forget(&t->positions, s->instance);
    free(s);
  }
}

static void free_target(struct target *t) {
  drop_sources(t, true);
  if (t->request)
    http_cancel(t->request);
  syslog_link_free(t->syslog);
  post_link_free(t->post);
  loop_timer_cancel(t->forwarder->agent->loop, &t->flush);
  loop_timer_cancel(t->forwarder->agent->loop, &t->retry);
  loop_timer_cancel(t->forwarder->agent->loop, &t->requests);
  positions_free(&t->positions);
  buf_free(&t->filling);
  buf_free(&t->body);
  free(t);
}

static struct target *new_target(struct forwarder *f, const Model__LogTarget *wanted, struct err *err) {
  static const struct post_link_ops ops = {ask_for_login, on_sent};
  char dir[PATH_MAX], name[200];
  struct target *t = xcalloc(1, sizeof *t);
  *t = (struct target){.forwarder = f,
                       .type = PB_GET(wanted, type, MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI),
                       .filling = BUF_INIT(BATCH_MAX),
                       .body = BUF_INIT(BATCH_MAX),
                       .flush = {.cb = on_timer, .arg = t},
                       .retry = {.cb = on_timer, .arg = t},
                       .requests = {.cb = on_requests, .arg = t}};
  snprintf(t->url, sizeof t->url, "%s", PB_STR(wanted->url));
  size_t len = strlen(t->url);
  while (len && t->url[len - 1] == '/')
    t->url[--len] = 0;
  snprintf(name, sizeof name, "%d-%.150s", (int)t->type, t->url);
  for (char *c = name; *c; c++)
    if (!strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-", *c))
      *c = '_';
  snprintf(dir, sizeof dir, "%.3000s/forward", files_dir(f->agent->files));
  if (mkdir(dir, 0700) < 0 && errno != EEXIST) {
    err_errno(err, errno, "%s", dir);
    free_target(t);
    return NULL;
  }
  snprintf(dir, sizeof dir, "%.3000s/forward/%s", files_dir(f->agent->files), name);
  if (spool_open(&t->spool, dir, err) < 0 || positions_open(&t->positions, dir, err) < 0 ||
      (t->type == MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG && !(t->syslog = syslog_link_new(f->agent->loop, t->url, on_syslog, t, err)))) {
    free_target(t);
    return NULL;
  }
  if (strncmp(t->url, "https://", 8) == 0)
    t->post = post_link_new(f->agent->loop, PB_STR(wanted->url), &ops, t);
  const struct log_mark *place = positions_get(&t->positions, REQUESTS);
  if (place)
    t->requests_seen = t->requests_sent = *place;
  set_timer(t, &t->requests, 0);
  return t;
}

static bool is_same(const struct target *t, const Model__LogTarget *wanted) {
  size_t len = strlen(t->url);
  const char *url = PB_STR(wanted->url);
  return PB_GET(wanted, type, MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI) == t->type && strncmp(url, t->url, len) == 0 &&
         strspn(url + len, "/") == strlen(url + len);
}

static void follow_settings(struct forwarder *f) {
  const Model__LogRotation *logs = f->agent->core->cluster ? f->agent->core->cluster->logs : NULL;
  struct err err;
  if (!f->agent->core->have_desired)
    return;
  for (struct target **at = &f->targets; *at;) {
    struct target *t = *at;
    bool wanted = false;
    for (size_t i = 0; logs && i < logs->n_forward; i++)
      wanted |= is_same(t, logs->forward[i]);
    if (wanted) {
      at = &t->next;
      continue;
    }
    *at = t->next;
    free_target(t);
  }
  for (size_t i = 0; logs && i < logs->n_forward && i < TARGETS_MAX; i++) {
    struct target *t = f->targets;
    while (t && !is_same(t, logs->forward[i]))
      t = t->next;
    if (t)
      continue;
    if (!(t = new_target(f, logs->forward[i], &err))) {
      log_warn("failed to set up log forwarding", "target", PB_STR(logs->forward[i]->url), "error", err.msg);
      continue;
    }
    t->next = f->targets;
    f->targets = t;
    set_timer(t, &t->flush, 0); /* what is on disk */
  }
}

void forwarder_changed(struct forwarder *f) {
  const struct agent_core *core = f->agent->core;
  if (f->ending)
    return;
  follow_settings(f);
  for (struct target *t = f->targets; t; t = t->next) {
    drop_sources(t, false);
    for (size_t i = 0; i < core->count; i++)
      if (core->instances[i]->c.id[0] && !agent_instance_needs_client(core->instances[i]) && !has_source(t, core->instances[i]->id))
        open_source(t, core->instances[i]);
  }
}

/* ---- life ---- */

struct forwarder *forwarder_open(struct agent_context *agent, struct log_streams *logs, forwarder_login_fn *get_login, void *arg) {
  struct forwarder *f = xcalloc(1, sizeof *f);
  f->agent = agent;
  f->logs = logs;
  f->get_login = get_login;
  f->arg = arg;
  return f;
}

void forwarder_finish(struct forwarder *f) {
  if (!f)
    return;
  int64_t end = loop_now(f->agent->loop) + FINISH_TIME;
  f->ending = true;
  for (;;) {
    bool busy = false;
    for (const struct target *t = f->targets; t; t = t->next)
      busy |= t->sending;
    if (!busy || loop_now(f->agent->loop) >= end || loop_once(f->agent->loop, FINISH_TIME / 20, NULL) < 0)
      return;
  }
}

void forwarder_close(struct forwarder *f) {
  if (!f)
    return;
  while (f->targets) {
    struct target *t = f->targets;
    f->targets = t->next;
    free_target(t);
  }
  free(f);
}
