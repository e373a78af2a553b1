/* What remains of an exchange that has ended: its part of the counters, a line of the access log, and a record of the request log. */
#include "orca-proxy/conn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "orca-proxy/http/spans.h"

static void add(_Atomic uint64_t *counter, uint64_t n) {
  atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + n, memory_order_relaxed);
}

static void add_latency(struct service_counters *s, uint64_t us) {
  unsigned bucket = us < 64 ? 0 : 64 - (unsigned)__builtin_clzll(us >> 6);
  add(&s->latency[bucket < WORKER_LATENCY_BUCKETS ? bucket : WORKER_LATENCY_BUCKETS - 1], 1);
}

void exchange_count_failure(struct worker *w, const struct endpoint *e) {
  struct service_counters *s = e->revision_id == UINT32_MAX ? NULL : counters_of(w, e->revision_id);
  if (!s)
    return;
  add(&s->requests, 1);
  add(&s->failed, 1);
}

static bool has_failed(const struct exchange *x) {
  return x->cut_off || (!x->answered && x->status >= 500);
}

/* Of the revision that answered, or should have. */
static void count_revision(struct worker *w, const struct exchange *x, uint64_t us) {
  struct service_counters *s = counters_of(w, x->endpoint->revision_id);
  if (!s)
    return;
  add(&s->requests, 1);
  if (has_failed(x))
    add(&s->failed, 1);
  else if (x->status >= 500)
    add(&s->errors_5xx, 1);
  add_latency(s, us);
}

void exchange_count(struct worker *w, const struct exchange *x) {
  struct service_counters *s = counters_of(w, x->service);
  if (!s)
    return;
  add(&s->requests, 1);
  if (x->status >= 500)
    add(&s->errors_5xx, 1);
  else if (x->status >= 400)
    add(&s->errors_4xx, 1);
  if (has_failed(x))
    add(&s->failed, 1);
  add(&s->bytes_in, x->sent + x->body.moved);
  add(&s->bytes_out, x->answer.moved);
  uint64_t us = (uint64_t)((x->head_us ? x->head_us : w->now_us) - x->start_us);
  add_latency(s, us);
  if (x->endpoint && x->endpoint->revision_id != UINT32_MAX)
    count_revision(w, x, us);
}

/* "METHOD PATH HTTP/1.1 CR LF Host: HOST CR LF", as serial_request() wrote it. */
static void read_start(const struct exchange *x, struct span *method, struct span *host) {
  const uint8_t *at = x->request->data, *end_exchange = at + x->request_len;
  const uint8_t *space = memchr(at, ' ', x->request_len), *cr = memchr(at, '\r', x->request_len);
  if (!space || !cr || end_exchange - cr < 8)
    return;
  const uint8_t *name = cr + 8, *name_end = memchr(name, '\r', (size_t)(end_exchange - name));
  *method = (struct span){at, (size_t)(space - at)};
  if (name_end)
    *host = (struct span){name, (size_t)(name_end - name)};
}

void exchange_log(struct worker *w, const struct exchange *x) {
  struct head h;
  const struct table_service *s = table_service(w->table, x->service);
  struct accesslog_entry e = {.client = x->client->ip,
                              .service = s ? s->name : "",
                              .instance = x->endpoint ? x->endpoint->instance : "",
                              .minor = x->minor,
                              .h2 = x->client->sock.kind == SOCK_H2,
                              .status = x->status,
                              .attempts = x->attempts,
                              .bytes_in = x->sent + x->body.moved,
                              .bytes_out = x->answer.moved,
                              .us = (uint64_t)(w->now_us - x->start_us)};
  if (x->request) {
    read_start(x, &e.method, &e.host);
    e.target = (struct span){x->request->data + BLOCK_SIZE - x->target_len, x->target_len};
    if (s && s == w->table->api)
      e.target = target_without_query(e.target);
  }
  /* The head with the added fields may exceed the parser's limit: these two values are missing then. */
  if (x->request && head_parse_request(&h, x->request->data, x->request_len) == HEAD_OK) {
    e.referer = head_value(&h, FIELD_REFERER);
    e.agent = head_value(&h, FIELD_USER_AGENT);
  }
  accesslog_add(w->shared->log, &e);
}

static void copy(char *to, size_t size, struct span from) {
  size_t len = from.len < size - 1 ? from.len : size - 1;
  if (len)
    memcpy(to, from.at, len);
  to[len] = 0;
}

void exchange_trace(struct worker *w, const struct exchange *x) {
  struct request_span span = {.us = (uint64_t)(w->now_us - x->start_us), .status = x->status};
  const struct table_service *s = table_service(w->table, x->service);
  struct span method = {0}, host = {0}, target;
  struct timespec now;
  struct head h;
  if (!x->request || head_parse_request(&h, x->request->data, x->request_len) != HEAD_OK || !span_read_parent(&h, x->own_trace, &span))
    return;
  clock_gettime(CLOCK_REALTIME, &now);
  span.end_ns = now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
  read_start(x, &method, &host);
  target = target_without_query((struct span){x->request->data + BLOCK_SIZE - x->target_len, x->target_len});
  copy(span.method, sizeof span.method, method);
  copy(span.host, sizeof span.host, host);
  copy(span.path, sizeof span.path, target);
  snprintf(span.service, sizeof span.service, "%s", s ? s->name : "");
  spans_add(w->shared->spans, &span);
}

/* ---- the request log ---- */

static bool is_recorded(const struct worker *w, const struct table_service *s) {
  return w->shared->requests && s->request_log != MODEL__REQUEST_LOG__REQUEST_LOG_OFF;
}

/* Returns the details of a request whose line is forwarded, else NULL. */
static struct request_details *begin_record(const struct worker *w, const struct client *c, const struct head *h, struct span host,
                                            const struct table_service *s, struct request_record *r) {
  uint8_t client[16];
  rules_client_address(h, w->table->trusted, w->table->trusted_count, c->addr, client);
  request_record_begin(r, h, host, client);
  return s->request_log == MODEL__REQUEST_LOG__REQUEST_LOG_FORWARD ? request_details_new(h, host, c->sock.kind == SOCK_H2) : NULL;
}

/* Frees the details. */
static void end_record(struct worker *w, uint32_t service, struct request_record *r, struct request_details *details) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  request_log_add(w->shared->requests, service, r, now.tv_sec * INT64_C(1000000000) + now.tv_nsec);
  if (!details)
    return;
  const struct table_service *s = table_service(w->table, service);
  if (s)
    request_log_forward(w->shared->requests, s->name, r, details);
  free(details);
}

void exchange_record_begin(struct worker *w, struct exchange *x, const struct head *h, struct span host, const struct table_service *s) {
  x->recorded = is_recorded(w, s);
  if (x->recorded)
    x->details = begin_record(w, x->client, h, host, s, &x->record);
}

void exchange_record_end(struct worker *w, struct exchange *x) {
  x->record.status = (uint16_t)x->status;
  x->record.us = (uint64_t)(w->now_us - x->start_us);
  x->record.bytes_out = x->answer.moved;
  x->record.instance = x->endpoint ? x->endpoint->number : 0;
  end_record(w, x->service, &x->record, x->details);
  x->details = NULL;
}

void exchange_record_refusal(struct worker *w, const struct client *c, const struct head *h, const struct table_service *s, unsigned status,
                             size_t sent) {
  struct request_record r = {.status = (uint16_t)status, .bytes_out = sent};
  struct target t;
  const char *why;
  if (is_recorded(w, s) && target_parse(&t, h, w->path, &why))
    end_record(w, s->id, &r, begin_record(w, c, h, t.authority, s, &r));
}
