/* One request and its answer.
 *
 *   COLLECTING ──the body is complete──▶ SENDING or QUEUED: with buffer_requests
 *   QUEUED ──an instance has room──▶ SENDING: where requests may wait for one
 *   SENDING ──head and first bytes sent──▶ WAITING ──answer's head──▶ ANSWERING ──both bodies done──▶ gone
 *      ▲  │ failed, may be repeated           │  │                        ▲
 *      └──┴───────────◀───────────────────────┘  └──101 to an upgrade───▶ TUNNEL ──both ways closed──▶ gone
 *   Any state may end with an error page (before the answer's head was forwarded) or a reset connection (after it).
 *
 * Functions that may end the exchange return false when they did; it must not be used afterwards. */
#include "orca-proxy/http/ask.h"
#include "orca-proxy/http/body_buffer.h"
#include "orca-proxy/http/exchange_internal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#define INTERIM_MAX 16 /* 1xx answers to one request */

static bool advance(struct worker *w, struct exchange *x);

/* ---- ending ---- */

static void release_endpoint(struct worker *w, struct exchange *x) {
  struct endpoint *e = x->endpoint;
  x->endpoint = NULL;
  if (e)
    endpoint_release(w, e, &e->balance);
  waiting_next(w, x->service);
}

static void drop_upstream(struct worker *w, struct exchange *x) {
  if (x->up)
    upstream_close(w, x->up);
  x->up = NULL;
}

const struct rules *exchange_rules(const struct worker *w, const struct exchange *x) {
  const struct table_service *s = table_service(w->table, x->service);
  return s ? s->rules : NULL;
}

static void count_errors(struct worker *w, const struct exchange *x) {
  const struct rules *r = exchange_rules(w, x);
  struct service_state *state = r && r->breaker.errors_percent && x->attempts ? state_of(w, x->service) : NULL;
  if (state)
    breaker_answered(&state->breaker, &r->breaker, x->cut_off || x->status >= 500, w->now_ms);
}

/* keep_client: the exchange allows further requests on this connection. */
static void end_exchange(struct worker *w, struct exchange *x, bool keep_client) {
  struct client *c = x->client;
  if (x->state == EXCHANGE_QUEUED)
    waiting_remove(w, x);
  if (x->check && x->state == EXCHANGE_CHECKING)
    passwords_abandon(w->shared->passwords, x->check);
  else
    password_check_free(x->check);
  ask_free(w, x->ask);
  ask_free(w, x->team);
  x->ask = x->team = NULL;
  state_of(w, x->service)->open--; /* there since exchange_new() */
  count_open(counters_of(w, x->service), -1);
  count_errors(w, x);
  if (!x->awaits_login || x->status >= 500) /* strangers must not scale a service, or keep it awake */
    exchange_count(w, x);
  if (x->recorded)
    exchange_record_end(w, x);
  if (w->shared->log)
    exchange_log(w, x);
  if (atomic_load_explicit(&w->shared->traces, memory_order_relaxed))
    exchange_trace(w, x);
  drop_upstream(w, x);
  release_endpoint(w, x);
  flow_fini(w, &x->body);
  flow_fini(w, &x->answer);
  if (x->buffer)
    body_buffer_free(x->buffer);
  if (x->request)
    block_put(w, x->request);
  x->next = w->free_exchanges;
  w->free_exchanges = x;
  w->free_exchange_count++;
  c->exchange = NULL;
  if (c->sock.closed)
    return;
  client_exchange_done(w, c, keep_client);
}

void exchange_abort(struct worker *w, struct exchange *x) {
  struct client *c = x->client;
  if (!x->status)
    x->status = 499; /* the client closed: for log and counters only */
  c->sock.failed = true;
  end_exchange(w, x, false);
}

/* After the answer's head was forwarded, only a reset connection tells the client that the rest is missing. */
static void reset_client(struct worker *w, struct exchange *x) {
  struct sock *s = &x->client->sock;
  if (x->state == EXCHANGE_ANSWERING && x->answer.out == BODY_UNTIL_CLOSE) { /* reset it: a normal close would look like a complete answer */
    setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    s->failed = true;
  }
  end_exchange(w, x, false);
}

void exchange_cut_off(struct worker *w, struct exchange *x) {
  x->cut_off = true;
  reset_client(w, x);
}

/* Sends the n bytes of w->out, a whole answer, instead of the instance's. Always returns false: the exchange has ended, or only waits until they are
 * sent. */
bool exchange_send_whole(struct worker *w, struct exchange *x, unsigned status, size_t n) {
  size_t used;
  if (x->check && x->state == EXCHANGE_CHECKING) { /* it took too long */
    passwords_abandon(w->shared->passwords, x->check);
    x->check = NULL;
  }
  ask_free(w, x->ask);
  ask_free(w, x->team);
  x->ask = x->team = NULL;
  x->keep_up = false;
  x->status = status;
  x->head_us = w->now_us;
  flow_start(&x->answer, NULL, &x->client->sock, BODY_NONE, BODY_NONE, 0);
  x->body.state = FLOW_DONE; /* the rest of the request will not be read */
  x->state = EXCHANGE_ANSWERING;
  if (n == 0 || flow_feed(w, &x->answer, w->out, n, NULL, 0, &used) != FLOW_OK) {
    exchange_abort(w, x);
    return false;
  }
  advance(w, x);
  return false;
}

bool exchange_keeps_client(const struct worker *w, const struct exchange *x) {
  return x->keep_client && x->body.in_done && !flow_blocked(&x->body) && !w->stopping;
}

/* Sends an error page instead of the instance's answer. Always returns false: the exchange has ended, or only waits until the page is sent. */
bool exchange_send_page(struct worker *w, struct exchange *x, unsigned status, const char *fmt, ...) {
  char detail[257];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(detail, sizeof detail, fmt, ap);
  va_end(ap);
  drop_upstream(w, x);
  if (x->state == EXCHANGE_QUEUED)
    waiting_remove(w, x);
  struct span accept = {NULL, 0};
  if (x->request && head_parse_request(&w->head, x->request->data, x->request_len) == HEAD_OK)
    accept = head_value(&w->head, FIELD_ACCEPT);
  x->keep_client = exchange_keeps_client(w, x);
  const struct rules *rules = exchange_rules(w, x);
  struct page page = {.grpc = x->grpc,
                      .html = rules ? rules_page(rules, status) : (struct span){NULL, 0},
                      .status = status,
                      .detail = detail,
                      .node = w->shared->node,
                      .accept = accept,
                      .fields = x->page_fields,
                      .to_head = x->to_head,
                      .keep_alive = x->keep_client};
  return exchange_send_whole(w, x, status, page_write(w->out, BLOCK_SIZE, &page));
}

/* ---- to an instance ---- */

static bool send_request(struct worker *w, struct exchange *x);
static bool attempt_failed(struct worker *w, struct exchange *x, enum balance_failure failure, unsigned status, const char *what);

/* Holds the request until an instance can take it. Returns whether the exchange continues. */
static bool wait_for_instance(struct worker *w, struct exchange *x, const struct table_service *s) {
  bool waits = s->replacing ? !blocks_are_scarce(w) && waiting_add(w, x, RESTART_REQUESTS_MAX, s->restart_wait_ms)
                            : waiting_add(w, x, WAKE_REQUESTS_MAX, LIMIT_WAKE);
  if (waits)
    return true;
  return exchange_send_page(w, x, 503, "%s is starting, and its request queue is full", s->name);
}

static bool refuse_api_request(struct worker *w, struct exchange *x) {
  if (x->attempts == 1) /* the API server has not seen it */
    x->page_fields = "Retry-After: 1\r\nOrca-Try-Another-Master: true\r\n";

  return exchange_send_page(w, x, 503, "the API server on %s is not accepting connections: retry, or check `systemctl status orca-apiserver` there",
                            w->shared->node);
}

bool exchange_connect(struct worker *w, struct exchange *x) {
  const struct table_service *s = table_service(w->table, x->service);
  if (s && s == w->table->api && s->count == 0)
    return exchange_send_page(w, x, 503, "the API is served only by masters, but its hostname points to another node");
  if (s && s->count == 0 && waiting_is_expected(w, s))
    return wait_for_instance(w, x, s);
  if (!s || s->count == 0)
    return exchange_send_page(w, x, 503, s ? "no instance of %s is ready" : "%s no longer exists", s ? s->name : "the service");
  bool full;
  struct endpoint *e = choose_endpoint(w, x, s, &full);
  if (full && s->rules && s->rules->queue_size && waiting_add(w, x, s->rules->queue_size, s->rules->queue_ms))
    return true;
  if (full)
    x->page_fields = "Retry-After: 1\r\n";
  if (full)
    return exchange_send_page(w, x, s->overload_status, "all instances of %s are busy", s->name);
  if (!e)
    return exchange_send_page(w, x, 503, "out of memory");
  x->tried[x->tried_count++] = (int32_t)e->slot;
  x->attempts++;
  e->balance.outstanding++;
  x->endpoint = e;
  x->attempt_us = w->now_us;
  int sys_errno;
  x->up = upstream_get(w, e, x, x->idempotent && x->attempts == 1, &sys_errno);
  if (!x->up && (sys_errno == EMFILE || sys_errno == ENFILE || sys_errno == ENOMEM)) /* a local error: other instances would fail as well */
    return exchange_send_page(w, x, 503, "%s", strerrordesc_np(sys_errno));
  if (!x->up && s == w->table->api)
    return refuse_api_request(w, x);
  if (!x->up)
    return attempt_failed(w, x, FAILED_TO_CONNECT, 502, strerrordesc_np(sys_errno));
  x->up->exchange = x;
  if (x->up->state == UPSTREAM_CONNECTING && x->up->sock.kind == SOCK_UPSTREAM && x->attempts < s->count && x->attempts < BALANCE_ATTEMPTS &&
      x->replayable)
    wheel_set(&w->wheel, &x->up->sock.timer, w->now_ms + LIMIT_CONNECT_ELSEWHERE);
  x->state = EXCHANGE_SENDING;
  x->sent = 0;
  x->progress_ms = w->now_ms;
  if (x->up->reused && x->idempotent) /* any other request must follow the check of the idle connection at once */
    batch_defer_write(w, &x->up->sock);
  return send_request(w, x);
}

/* Handles a failed attempt: retries, or sends an error page. Returns whether the exchange continues. */
static bool attempt_failed(struct worker *w, struct exchange *x, enum balance_failure failure, unsigned status, const char *what) {
  struct endpoint *e = x->endpoint;
  bool stale = x->up && x->up->reused && failure == FAILED_UNANSWERED; /* the connection was closed while idle: not a failure of the instance */
  if (stale)
    e->keeps_since = 0;
  else
    balance_failed(&e->balance, w->now_ms);
  char instance[160];
  snprintf(instance, sizeof instance, "%s", e->instance);
  bool again = balance_may_retry(failure, x->attempts, x->idempotent, x->replayable, x->sent > 0) && !x->client->sock.failed;
  drop_upstream(w, x);
  if (again) {
    struct client *c = x->client;
    if (!stale)
      exchange_count_failure(w, e);
    release_endpoint(w, x);
    if (!exchange_connect(w, x))
      return false;
    worker_again(w, c); /* a reused connection reports no event when it can take the rest of the body */
    return true;
  }
  return exchange_send_page(w, x, status, "%s: %s", instance, what);
}

/* Sends the buffered head and body; changes to WAITING when all of it is sent. */
static bool send_request(struct worker *w, struct exchange *x) {
  struct upstream *u = x->up;
  while (x->sent < x->request_len) {
    struct iovec iov = {.iov_base = x->request->data + x->sent, .iov_len = x->request_len - x->sent};
    ssize_t n = u->sock.writable && !u->sock.failed ? sock_write(&u->sock, &iov, 1, false) : u->sock.failed ? -1 : 0;
    if (n < 0)
      return attempt_failed(w, x, u->state == UPSTREAM_CONNECTING ? FAILED_TO_CONNECT : FAILED_UNANSWERED, 502,
                            u->state != UPSTREAM_CONNECTING ? "the connection was closed"
                            : u->sock.tls                   ? "the connection was refused, or the instance does not support TLS"
                                                            : "the connection was refused");
    if (n == 0)
      return true;
    if (u->state == UPSTREAM_CONNECTING)
      upstream_connected(w, u);
    x->sent += (size_t)n;
    x->progress_ms = w->now_ms;
  }
  x->state = EXCHANGE_WAITING;
  x->body.to = &u->sock;
  /* Send body bytes that the previous attempt had read but not sent. */
  x->body.state = x->body.in_done && !flow_blocked(&x->body) ? FLOW_DONE : FLOW_ON;
  x->answer_by_ms = w->now_ms + (int64_t)x->timeout_ms;
  return true;
}

/* ---- the answer ---- */

static void release_request(struct worker *w, struct exchange *x) {
  if (x->request && !request_is_kept(w)) {
    block_put(w, x->request);
    x->request = NULL;
  }
}

/* Forwards the answer's head. Returns whether the exchange continues; a failure of the client's connection ends it. */
static bool forward_head(struct worker *w, struct exchange *x, size_t head_len, uint8_t *rest, size_t len) {
  size_t used;
  switch (flow_feed(w, &x->answer, w->out, head_len, rest, len, &used)) {
  case FLOW_OK:
    if (used < len)
      x->keep_up = false; /* more data than the answer: do not reuse the connection */
    return true;
  case FLOW_TO_FAILED:
    exchange_abort(w, x);
    return false;
  case FLOW_BAD:
  case FLOW_FROM_FAILED:
    break;
  }
  reset_client(w, x);
  return false;
}

static bool was_asked_for(const struct exchange *x, const struct head *h) {
  if (x->websocket)
    return h->upgrade_websocket && span_is(head_value(h, FIELD_WS_ACCEPT), x->ws_accept);
  return h->upgrade && head_list_has(serial_request_value(x->request->data, x->head_len, "Upgrade"), head_value(h, FIELD_UPGRADE));
}

static bool start_tunnel(struct worker *w, struct exchange *x, const struct head *h, uint8_t *rest, size_t len) {
  if (!was_asked_for(x, h))
    return exchange_send_page(w, x, 502, "%s: switched to a protocol that was not requested", x->endpoint->instance);
  if (!x->body.in_done || flow_blocked(&x->body))
    return exchange_send_page(w, x, 502, "%s: switched protocols before the end of the request", x->endpoint->instance);
  struct serial_answer how = {.keep_alive = true};
  size_t n = serial_answer(w->out, BLOCK_SIZE, h, &how);
  struct client *c = x->client;
  flow_start(&x->answer, &x->up->sock, &c->sock, BODY_RAW, BODY_RAW, 0);
  if (x->body.pipe) /* of a long body, and empty */
    pipe_put(w, x->body.pipe, true);
  flow_start(&x->body, &c->sock, &x->up->sock, BODY_RAW, BODY_RAW, 0);
  x->state = EXCHANGE_TUNNEL;
  x->status = 101;
  x->answered = true;
  x->head_us = w->now_us;
  x->keep_client = x->keep_up = false;
  if (n == 0) {
    reset_client(w, x);
    return false;
  }
  if (!forward_head(w, x, n, rest, len))
    return false;
  release_request(w, x);
  if (c->in_len) { /* frames that the client has already sent */
    size_t used, ahead = c->in_len;
    c->in_len = 0;
    if (flow_feed(w, &x->body, NULL, 0, c->in->data, ahead, &used) != FLOW_OK) {
      reset_client(w, x);
      return false;
    }
  }
  return true;
}

static bool start_final_answer(struct worker *w, struct exchange *x, struct head *h, uint8_t *rest, size_t len) {
  const struct table_service *s = table_service(w->table, x->service);
  const struct rules *rules = s ? s->rules : NULL;
  x->status = h->status;
  x->head_us = w->now_us;
  x->answered = true;
  balance_answered(&x->endpoint->balance);
  if (s && s->overload_status)
    overload_answered(&x->endpoint->load, x->endpoint->balance.outstanding, (uint64_t)(w->now_us - x->attempt_us), w->now_ms);
  if (rules && x->for_browser && h->status >= 400 && rules_page(rules, h->status).len)
    return exchange_send_page(w, x, h->status, "%s", x->endpoint->instance);
  x->endpoint->big = h->body == BODY_LENGTH && h->length >= SPLICE_MIN;
  x->keep_up = h->keep_alive;
  x->length_known = h->body == BODY_LENGTH || h->body == BODY_NONE;
  struct client *c = x->client;
  enum body_kind out = h->body;
  if (!x->length_known) {
    out = x->minor == 0 ? BODY_UNTIL_CLOSE : BODY_CHUNKED;
    x->event_stream = span_begins_nocase(head_content_type(h), "text/event-stream");
  }
  /* The answer begins before the request is complete, which may never happen: do not reuse the client's connection. */
  x->keep_client = x->keep_client && out != BODY_UNTIL_CLOSE && x->body.in_done && !c->sock.hung_up && !w->stopping;
  struct serial_answer how = {.http10 = x->minor == 0, .keep_alive = x->keep_client, .body = out};
  struct compressor *compressor = x->coding ? exchange_compressor(w, x, h) : NULL;
  if (compressor)
    how.body = out = BODY_CHUNKED;
  if (rules)
    how.fields = exchange_answer_fields(w, x, rules, h, compressor);
  size_t n = serial_answer(w->out, BLOCK_SIZE, h, &how);
  flow_start(&x->answer, &x->up->sock, &c->sock, h->body, out, h->length);
  x->answer.compressor = compressor;
  if (n == 0)
    return exchange_send_page(w, x, 502, "%s: the response headers are too large", x->endpoint->instance);
  x->state = EXCHANGE_ANSWERING;
  if (!x->endpoint->big)
    batch_defer_write(w, &c->sock);
  if (!forward_head(w, x, n, rest, len))
    return false;
  if (x->body.state == FLOW_DONE)
    release_request(w, x);
  return true;
}

/* Forwards interim answers (1xx) to HTTP/1.1 clients, 100 Continue only if the client expects it. */
static bool interim_answer(struct worker *w, struct exchange *x, const struct head *h) {
  if (++x->interim > INTERIM_MAX)
    return exchange_send_page(w, x, 502, "%s: too many interim responses", x->endpoint->instance);
  if (x->minor == 0 || (h->status == 100 && !x->expects_continue))
    return true;
  struct serial_answer how = {.keep_alive = true};
  size_t n = serial_answer(w->out, BLOCK_SIZE, h, &how);
  if (n == 0 || flow_blocked(&x->answer))
    return true; /* they are only hints: drop one while the previous one is still being sent */
  flow_start(&x->answer, &x->up->sock, &x->client->sock, BODY_LENGTH, BODY_LENGTH, 0);
  return forward_head(w, x, n, NULL, 0);
}

static bool answer_failed(struct worker *w, struct exchange *x) {
  bool nothing = x->up->in_len == 0 && x->interim == 0;
  return attempt_failed(w, x, nothing ? FAILED_UNANSWERED : FAILED_ANSWER, 502,
                        nothing ? "the connection was closed without a response" : "the connection was closed while reading the response headers");
}

/* Reads until the head of the final answer is complete. Returns whether the exchange continues. */
static bool read_answer(struct worker *w, struct exchange *x) {
  while (x->state == EXCHANGE_WAITING && x->up->sock.readable) {
    struct upstream *u = x->up;
    uint8_t *data = u->in ? u->in->data : w->in;
    size_t have = u->in_len, room = u->in ? HEAD_MAX - have : FIRST_READ;
    if (!have && x->endpoint->big && !u->sock.early)
      room = 8192; /* the rest is spliced; after a smaller first read the splice costs twice as much (measured) */
    ssize_t n = sock_read(&u->sock, data + have, room);
    if (n <= 0) {
      if (n < 0 && !u->sock.failed)
        return true;
      return answer_failed(w, x);
    }
    size_t len = have + (size_t)n;
    if (have && !head_may_be_complete(data, len, have) && len < HEAD_MAX) {
      u->in_len = len;
      continue;
    }
    for (enum head_result r = HEAD_OK; r == HEAD_OK && x->state == EXCHANGE_WAITING;) {
      r = len ? head_parse_answer(&w->head, data, len, x->to_head) : HEAD_PARTIAL;
      if (r == HEAD_BAD) {
        balance_failed(&x->endpoint->balance, w->now_ms);
        return exchange_send_page(w, x, 502, "%s: the response is not valid HTTP: %s", x->endpoint->instance, w->head.why);
      }
      if (r == HEAD_PARTIAL)
        break;
      uint8_t *rest = data + w->head.size;
      size_t rest_len = len - w->head.size;
      u->in_len = 0;
      if (w->head.status == 101) {
        if (!start_tunnel(w, x, &w->head, rest, rest_len))
          return false;
      } else if (w->head.status >= 200) {
        if (!start_final_answer(w, x, &w->head, rest, rest_len))
          return false;
      } else if (!interim_answer(w, x, &w->head)) {
        return false;
      }
      data = rest;
      len = rest_len;
    }
    if (x->state != EXCHANGE_WAITING) {
      if (u->in)
        block_put(w, u->in);
      u->in = NULL;
      return true;
    }
    if (len && !u->in && !(u->in = block_get(w)))
      return exchange_send_page(w, x, 503, "out of memory");
    if (len)
      memmove(u->in->data, data, len);
    u->in_len = len;
  }
  return true;
}

/* ---- forwarding ---- */

/* Forwards the request's body. Returns whether the exchange continues. */
static bool pump_body(struct worker *w, struct exchange *x, bool *more) {
  uint64_t before = x->body.moved;
  enum flow_result r = flow_pump(w, &x->body, more);
  if (x->body.moved != before) {
    x->replayable = false;
    x->answer_by_ms = w->now_ms + (int64_t)x->timeout_ms;
  }
  switch (r) {
  case FLOW_OK:
    return true;
  case FLOW_FROM_FAILED:
    exchange_abort(w, x);
    return false;
  case FLOW_BAD:
    if (x->state != EXCHANGE_ANSWERING && x->body.limit && x->body.decoded > x->body.limit)
      return exchange_send_page(w, x, 413, "%s", exchange_too_large(w, table_service(w->table, x->service), x->body.limit));
    if (x->state != EXCHANGE_ANSWERING)
      return exchange_send_page(w, x, 400, "malformed chunked body");
    reset_client(w, x);
    return false;
  case FLOW_TO_FAILED:
    if (x->state == EXCHANGE_COLLECTING)
      return exchange_send_page(w, x, 503, "failed to buffer the request body: %s", x->buffer->fault ? x->buffer->fault : "out of memory");
    /* The instance may have answered without reading the whole body: the answer is still valid. */
    x->replayable = false;
    x->body.state = FLOW_DONE;
    x->keep_client = x->keep_up = false;
    return true;
  }
  return true;
}

static bool pump_answer(struct worker *w, struct exchange *x, bool *more) {
  switch (flow_pump(w, &x->answer, more)) {
  case FLOW_OK:
    return true;
  case FLOW_TO_FAILED:
    exchange_abort(w, x);
    return false;
  case FLOW_FROM_FAILED:
  case FLOW_BAD:
    break;
  }
  exchange_cut_off(w, x);
  return false;
}

static bool collect_body(struct worker *w, struct exchange *x, bool *more) {
  if (!pump_answer(w, x, more) || !pump_body(w, x, more)) /* the answer: 100 Continue */
    return false;
  x->replayable = true; /* no instance has seen any of it */
  return x->body.state != FLOW_DONE || exchange_collected(w, x);
}

static bool pump_tunnel(struct worker *w, struct exchange *x, bool *more) {
  struct flow *flows[2] = {&x->body, &x->answer};
  for (int i = 0; i < 2; i++)
    if (flow_pump_tunnel(w, flows[i], more) != FLOW_OK) {
      reset_client(w, x);
      return false;
    }
  if (x->body.state == FLOW_DONE && x->answer.state == FLOW_DONE) {
    end_exchange(w, x, false);
    return false;
  }
  return true;
}

/* Returns when the exchange times out if no more data arrives. */
static int64_t deadline_of(const struct exchange *x) {
  int64_t patience = (int64_t)x->timeout_ms;
  switch (x->state) {
  case EXCHANGE_QUEUED:
  case EXCHANGE_CHECKING:
    return x->wait_by_ms;
  case EXCHANGE_COLLECTING:
    return x->progress_ms + LIMIT_STALL;
  case EXCHANGE_SENDING:
    return x->progress_ms + patience;
  case EXCHANGE_WAITING:
    if (x->body.state == FLOW_DONE || (x->expects_continue && !x->interim && !x->body.moved))
      return x->answer_by_ms;
    return x->progress_ms + (flow_blocked(&x->body) ? patience : x->grpc ? LIMIT_STREAM : LIMIT_STALL);
  case EXCHANGE_ANSWERING:
    if (flow_blocked(&x->answer))
      return x->progress_ms + LIMIT_STALL;
    return x->progress_ms + (x->length_known && x->body.state == FLOW_DONE ? patience : LIMIT_STREAM);
  case EXCHANGE_TUNNEL:
    break;
  }
  return x->progress_ms + LIMIT_STREAM;
}

void exchange_timeout(struct worker *w, struct exchange *x) {
  const char *instance = x->endpoint ? x->endpoint->instance : "?";
  const struct table_service *s = table_service(w->table, x->service);
  if (x->state == EXCHANGE_QUEUED)
    exchange_send_page(w, x, 503, s && s->count ? "all instances of %s are busy" : "no instance of %s became ready in time",
                       s ? s->name : "the service");
  else if (x->state == EXCHANGE_CHECKING)
    exchange_send_page(w, x, 503, "authentication timed out");
  else if (x->state == EXCHANGE_SENDING || (x->state == EXCHANGE_WAITING && deadline_of(x) == x->answer_by_ms) ||
           (x->state == EXCHANGE_WAITING && flow_blocked(&x->body)))
    exchange_send_page(w, x, 504, "%s: no response within %llu ms", instance, (unsigned long long)x->timeout_ms);
  else if (x->state == EXCHANGE_WAITING || x->state == EXCHANGE_COLLECTING)
    exchange_send_page(w, x, 408, "timed out waiting for the request body");
  else
    reset_client(w, x);
}

void exchange_connect_timeout(struct worker *w, struct exchange *x) {
  if (attempt_failed(w, x, FAILED_TO_CONNECT, 504, "the connection timed out"))
    advance(w, x);
}

void exchange_try_elsewhere(struct worker *w, struct exchange *x, const char *why) {
  const struct table_service *s = table_service(w->table, x->service);
  bool unanswered = (x->state == EXCHANGE_SENDING || x->state == EXCHANGE_WAITING) && !x->interim;
  if (!unanswered || !s || (!s->count && !waiting_is_expected(w, s)) ||
      !balance_may_retry(FAILED_UNANSWERED, x->attempts, x->idempotent, x->replayable, x->sent > 0))
    return;
  if (attempt_failed(w, x, FAILED_UNANSWERED, 504, why))
    advance(w, x);
}

void exchange_end_stream(struct worker *w, struct exchange *x) {
  struct flow *f = &x->answer;
  if (x->state == EXCHANGE_TUNNEL) {
    sock_end(&x->client->sock);
    end_exchange(w, x, false);
    return;
  }
  if (x->state != EXCHANGE_ANSWERING) {
    exchange_send_page(w, x, 503, "%s is being stopped", x->endpoint->instance);
    return;
  }
  if (f->in_done) /* only its client is still waited for */
    return;
  /* Clients of these two know that more was to come. Any other answer would look complete. */
  bool has_trailers = x->grpc && f->decoder && !f->decoder->trailers.len;
  if (has_trailers)
    buf_add_str(&f->decoder->trailers, "grpc-status: 14\r\ngrpc-message: the instance is being stopped\r\n"); /* UNAVAILABLE */
  if ((has_trailers || x->event_stream) && !flow_blocked(f) && flow_end(w, f) == FLOW_OK)
    advance(w, x);
  else
    reset_client(w, x);
}

/* Passes a waiting request on once there is an instance. Returns whether the exchange continues. */
static bool leave_queue(struct worker *w, struct exchange *x) {
  const struct table_service *s = table_service(w->table, x->service);
  if (s && s->count == 0 && waiting_is_expected(w, s))
    return true;
  bool full;
  if (s && s->count && !x->attempts && !choose_endpoint(w, x, s, &full) && full)
    return true;
  waiting_remove(w, x);
  x->wait_by_ms = 0;
  x->state = EXCHANGE_SENDING;
  return exchange_connect(w, x);
}

static bool advance(struct worker *w, struct exchange *x) {
  bool more = false;
  struct client *c = x->client;
  /* A client that has sent FIN may still read, but most have left: it keeps no place in the queue of passwords. */
  if (c->sock.failed || (c->sock.hung_up && x->state == EXCHANGE_CHECKING && x->check && x->check->behind)) {
    exchange_abort(w, x);
    return false;
  }
  if (x->state == EXCHANGE_COLLECTING && !collect_body(w, x, &more))
    return false;
  if (x->state == EXCHANGE_QUEUED && !leave_queue(w, x))
    return false;
  if (x->state == EXCHANGE_SENDING && !send_request(w, x))
    return false;
  if (x->state == EXCHANGE_WAITING || x->state == EXCHANGE_ANSWERING)
    if (x->body.state == FLOW_ON && !pump_body(w, x, &more))
      return false;
  if (x->state == EXCHANGE_WAITING && !read_answer(w, x))
    return false;
  if (x->state == EXCHANGE_ANSWERING) {
    if (!pump_answer(w, x, &more))
      return false;
    if (x->answer.state == FLOW_DONE) {
      bool complete = x->body.state == FLOW_DONE && x->body.in_done;
      if (x->up && x->keep_up && complete && !x->answer.ended_by_eof && !x->answer.excess) {
        upstream_keep(w, x->up);
        x->up = NULL;
      }
      end_exchange(w, x, x->keep_client && complete);
      return false;
    }
    /* The client has disconnected: end a stream that could continue forever. */
    if (!x->length_known && c->sock.hung_up && !flow_blocked(&x->answer)) {
      exchange_abort(w, x);
      return false;
    }
  }
  if (x->state == EXCHANGE_TUNNEL && !pump_tunnel(w, x, &more))
    return false;
  if (more)
    worker_again(w, c);
  uint64_t mark = x->body.moved + x->answer.moved;
  if (mark != x->progress_mark) {
    x->progress_mark = mark;
    x->progress_ms = w->now_ms;
  }
  wheel_set(&w->wheel, &c->sock.timer, deadline_of(x));
  return true;
}

void exchange_run(struct worker *w, struct exchange *x) {
  advance(w, x);
}
