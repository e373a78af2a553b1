/* The request log: answers the masters' ReadLogs from the records in memory, and writes the lines that are forwarded for the agent. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/logs/request_files.h"
#include "common/spec/ids.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/http/request_log.h"

#define EVERY (200 * NS_PER_MS)
#define READERS_MAX 256u
#define CHUNK_LINES 64u
#define WARN_EVERY (60 * NS_PER_SEC)

struct request_reader {
  struct control *control;
  struct bus_call *call;
  char service[INSTANCE_ID_MAX];
  int64_t after_ns;
  bool follow, live;
  bool has_place; /* it has seen a line, or is live: records that are overwritten from then on are a gap */
  struct request_reader *next;
};

/* ---- readers ---- */

static void reader_free(void *arg) {
  struct request_reader *r = arg, **at = &r->control->requests.readers;
  while (*at != r)
    at = &(*at)->next;
  *at = r->next;
  r->control->requests.reader_count--;
  free(r);
}

/* UINT32_MAX: it has no route here. */
static uint32_t id_of(const struct control *c, const char *service) {
  const struct table *t = c->tables.newest;
  for (size_t i = 0; i < t->service_count; i++)
    if (strcmp(t->services[i].name, service) == 0)
      return t->services[i].id;
  return UINT32_MAX;
}

static bool push_chunk(const struct request_reader *r, const struct request_record *records, size_t count, bool lost) {
  char(*texts)[REQUEST_LOG_TEXT_MAX] = xcalloc(count + 1, sizeof *texts);
  Node__LogLine lines[CHUNK_LINES], *pointers[CHUNK_LINES];
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  Node__Item item = NODE__ITEM__INIT;
  for (size_t i = 0; i < count; i++) {
    node__log_line__init(pointers[i] = &lines[i]);
    PB_SET(&lines[i], ns, records[i].ns);
    PB_SET(&lines[i], text, ((ProtobufCBinaryData){.len = request_record_text(&records[i], r->service, texts[i]), .data = (uint8_t *)texts[i]}));
  }
  chunk.lines = pointers;
  chunk.n_lines = count;
  PB_SET(&chunk, lost, lost);
  PB_SET(&chunk, live, r->follow && count < CHUNK_LINES);
  item.body_case = NODE__ITEM__BODY_LOG;
  item.log = &chunk;
  int rc = bus_push(r->call, &item.base);
  free(texts);
  return rc == 0;
}

/* Sends what is new, as far as there is credit. Frees a reader that has all it has asked for. */
static void send_records(void *arg) {
  struct request_reader *r = arg;
  struct request_record records[CHUNK_LINES];
  uint32_t id = id_of(r->control, r->service);
  size_t count = CHUNK_LINES;
  for (size_t sent = 0; count == CHUNK_LINES && sent <= REQUEST_LOG_KEPT; sent += count) { /* workers may add them faster */
    bool lost;
    count = request_log_read(r->control->shared.requests, id, r->after_ns, records, CHUNK_LINES, &lost);
    if ((count || !r->live) && !push_chunk(r, records, count, lost && r->has_place))
      return;
    if (count)
      r->after_ns = records[count - 1].ns;
    r->live |= count < CHUNK_LINES;
    r->has_place = true;
  }
  if (r->follow)
    return;
  bus_reply(r->call, NULL);
  reader_free(r);
}

void control_requests_read(struct control *c, struct bus_call *call, const Node__ReadLogs *what) {
  static const struct bus_answer_ops ops = {.cancelled = reader_free, .ready = send_records};
  struct err err;
  if (c->requests.reader_count == READERS_MAX) {
    err_set(&err, ERR_BUSY, "this node has reached the limit of %u log streams", READERS_MAX);
    bus_fail(call, &err);
    return;
  }
  struct request_reader *r = xmalloc(sizeof *r);
  *r = (struct request_reader){
      .control = c, .call = call, .follow = PB_GET(what, follow, false), .has_place = what->has_after_ns, .next = c->requests.readers};
  snprintf(r->service, sizeof r->service, "%.130s", PB_STR(what->instance));
  int64_t since = PB_GET(what, since_ns, 0), after = PB_GET(what, after_ns, 0);
  if (what->has_tail)
    after = request_log_before_newest(c->shared.requests, id_of(c, r->service), what->tail);
  r->after_ns = since > after ? since - 1 : after;
  c->requests.readers = r;
  c->requests.reader_count++;
  bus_answer_on(call, &ops, r);
  send_records(r);
  control_requests_follow(c);
}

/* ---- forwarding ---- */

void control_requests_flush(struct control *c) {
  struct err err = {0};
  struct timespec now;
  uint64_t dropped;
  struct buf lines = request_log_take_lines(c->shared.requests, &dropped);
  clock_gettime(CLOCK_REALTIME, &now); /* after a handover the loop's clock stands still */
  if (buf_failed(&lines))
    err_set(&err, ERR_MEMORY, "out of memory");
  else if ((!lines.len || request_files_append(c->daemon->config.run_dir, &lines, now.tv_sec * NS_PER_SEC + now.tv_nsec, &err) == 0) && dropped)
    err_set(&err, ERR_BUSY, "requests are arriving faster than they can be logged");
  buf_free(&lines);
  if (err.code == ERR_NONE || loop_now(c->loop) < c->requests.warns_again)
    return;
  c->requests.warns_again = loop_now(c->loop) + WARN_EVERY;
  log_warn("failed to forward request log lines", "error", err.msg);
}

/* ---- life ---- */

static void on_timer(void *arg) {
  struct control *c = arg;
  control_requests_flush(c);
  for (struct request_reader *r = c->requests.readers, *next; r; r = next) {
    next = r->next;
    send_records(r);
  }
  control_requests_follow(c);
}

void control_requests_follow(struct control *c) {
  c->requests.timer.cb = on_timer;
  c->requests.timer.arg = c;
  if ((c->requests.readers || c->tables.newest->forwards) && !loop_timer_is_set(&c->requests.timer))
    loop_timer_in(c->loop, &c->requests.timer, EVERY);
}

void control_requests_forget_removed(struct control *c) {
  for (uint32_t id = 0; id < service_ids_count(c->ids); id++) {
    const struct table_service *s = table_service(c->tables.newest, id);
    if (!s || s->request_log == MODEL__REQUEST_LOG__REQUEST_LOG_OFF)
      request_log_forget(c->shared.requests, id);
  }
}

void control_requests_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->requests.timer);
  for (struct request_reader *r = c->requests.readers, *next; r; r = next) {
    next = r->next;
    free(r);
  }
  if (c->shared.requests)
    control_requests_flush(c);
  request_log_free(c->shared.requests);
}
