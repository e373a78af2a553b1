/* A stream: the socket of an exchange, made of frames. */
#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "orca-proxy/h2/h2_internal.h"

static struct h2_stream *stream_of(const struct sock *s) {
  return (struct h2_stream *)(uintptr_t)s;
}

struct h2_stream *h2_stream_new(struct h2 *h, int32_t id) {
  struct h2_stream *st = recycler_get_zeroed(&h->wire.w->h2_memory, sizeof *st);
  const struct client *c = h->client;
  if (!st)
    return NULL;
  st->client = (struct client){.sock = {.kind = SOCK_H2, .fd = -1, .layered = true, .writable = true},
                               .state = CLIENT_DONE, /* nothing runs it before it has begun */
                               .https = c->https,
                               .certified_for = c->certified_for,
                               .is_v6 = c->is_v6,
                               .front = c->front,
                               .ip_len = c->ip_len};
  memcpy(st->client.ip, c->ip, sizeof c->ip);
  memcpy(st->client.addr, c->addr, sizeof c->addr);
  st->h2 = h;
  st->id = id;
  chunk_init(&st->answer.chunks);
  st->next = &h->streams;
  st->prev = h->streams.prev;
  h->streams.prev->next = st;
  h->streams.prev = st;
  h->stream_count++;
  wheel_set(&h->wire.w->wheel, &st->client.sock.timer, h->wire.w->now_ms + LIMIT_HEAD);
  return st;
}

static void release_block(struct h2_stream *st) {
  struct worker *w = st->h2->wire.w;
  if (st->in)
    block_put(w, st->in);
  st->in = NULL;
  st->in_len = st->in_at = 0;
}

/* A stream may be reset, and freed, rounds before its turn. */
static void leave_ready(struct h2_stream *st) {
  struct h2 *h = st->h2;
  struct h2_stream **at = &h->ready, *before = NULL;
  if (!st->is_ready)
    return;

  for (; *at != st; at = &before->next_ready)
    before = *at;
  st->is_ready = false;
  *at = st->next_ready;
  if (h->last_ready == st)
    h->last_ready = before;
}

void h2_stream_free(struct h2_stream *st) {
  struct worker *w = st->h2->wire.w;
  struct client *c = &st->client;
  st->closed = true;
  st->prev->next = st->next;
  st->next->prev = st->prev;
  st->h2->stream_count--;
  leave_ready(st);
  if (c->exchange)
    exchange_abort(w, c->exchange);
  if (st->in_len && st->h2->client)
    nghttp2_session_consume_connection(st->h2->wire.session, st->in_len);
  release_block(st);
  st->h2->held -= st->answer.len;
  h2_body_fini(w, &st->answer);
  wheel_remove(&w->wheel, &c->sock.timer);
  c->sock.closed = true;
  sock_free_later(w, &c->sock);
}

/* ---- the request ---- */

void h2_stream_prepare(struct h2_stream *st, bool ended) {
  struct h2 *h = st->h2;
  struct worker *w = h->wire.w;
  struct client *c = &st->client;
  uint8_t key[16] = {0};
  char ws_key[25] = "";
  struct err err;
  if (h->request.websocket && crypto_random(key, sizeof key, &err) == 0)
    crypto_base64(key, sizeof key, ws_key);
  size_t used, len = h2_request_write(&h->request, ended, ws_key, (char *)w->h2_text, sizeof w->h2_text);
  wheel_clear(&c->sock.timer);
  c->state = CLIENT_BUSY;
  st->to_head = strcmp(h->request.method, "HEAD") == 0;
  st->in_ended = ended;
  c->sock.readable = ended;
  struct refusal no = {.status = 431, .why = "the request headers are too large"};
  if (!len) {
    exchange_refuse(w, c, NULL, &no);
    return;
  }
  if (head_parse_request(&w->head, w->h2_text, len) != HEAD_OK || w->head.size != len) {
    no =
        (struct refusal){.status = w->head.bad_status ? (unsigned)w->head.bad_status : 400, .why = w->head.why ? w->head.why : "not an HTTP request"};
    exchange_refuse(w, c, NULL, &no);
    return;
  }
  if (exchange_answer_site(w, c, &w->head))
    return;
  bool chunked = w->head.body == BODY_CHUNKED;
  struct exchange *x = exchange_new(w, c, &w->head, w->h2_text + len, 0, &used, &no);
  if (!x) {
    exchange_refuse(w, c, &w->head, &no);
    return;
  }
  if (chunked) /* frames have no chunks: the body ends with the stream */
    x->body.in = BODY_UNTIL_CLOSE;
  c->exchange = x;
  c->state = CLIENT_DONE; /* until its turn */
  if (h->last_ready)
    h->last_ready->next_ready = st;
  else
    h->ready = st;
  h->last_ready = st;
  st->is_ready = true;
}

bool h2_may_begin(struct h2 *h) {
  struct worker *w = h->wire.w;
  if (h->begins < H2_BEGINS && w->now_ms >= h->begins_ms + H2_BEGINS_MS) {
    h->begins = H2_BEGINS;
    h->begins_ms = w->now_ms;
  }
  return h->ready && (h->begins || w->draining) && !h->wire.out_len; /* that is: the client takes what it gets */
}

void h2_stream_begin_ready(struct h2 *h, int64_t end_us) {
  struct worker *w = h->wire.w;
  for (bool any = false; h2_may_begin(h) && (!any || worker_clock_us() < end_us);) {
    struct h2_stream *st = h->ready;
    struct client *c = &st->client;
    leave_ready(st);
    if (!c->exchange)
      continue;
    c->state = CLIENT_BUSY;
    any = true;
    h->begins -= h->begins > 0;
    exchange_begin(w, c->exchange);
    if (st->in_len || st->in_ended)
      client_run(w, c);
  }
}

bool h2_stream_take(struct h2_stream *st, const uint8_t *data, size_t len) {
  struct worker *w = st->h2->wire.w;
  if (!st->client.exchange) { /* nobody wants it any more */
    nghttp2_session_consume(st->h2->wire.session, st->id, len);
    return true;
  }
  if (!st->in && !(st->in = block_get(w)))
    return false;
  if (st->in_at + st->in_len + len > BLOCK_SIZE) {
    memmove(st->in->data, st->in->data + st->in_at, st->in_len);
    st->in_at = 0;
  }
  if (st->in_len + len > BLOCK_SIZE)
    return false; /* beyond the window */
  memcpy(st->in->data + st->in_at + st->in_len, data, len);
  st->in_len += len;
  st->client.sock.readable = true;
  client_run(w, &st->client);
  return true;
}

void h2_stream_end_of_request(struct h2_stream *st) {
  st->in_ended = true;
  st->client.sock.readable = true;
  client_run(st->h2->wire.w, &st->client);
}

ssize_t h2_read(struct sock *s, void *data, size_t len) {
  struct h2_stream *st = stream_of(s);
  if (!st->in_len) {
    s->readable = false;
    errno = EAGAIN;
    return st->in_ended ? 0 : -1;
  }
  size_t n = len < st->in_len ? len : st->in_len;
  memcpy(data, st->in->data + st->in_at, n);
  st->in_at += n;
  st->in_len -= n;
  if (!st->in_len) {
    block_put(st->h2->wire.w, st->in);
    st->in = NULL;
    st->in_at = 0;
    s->readable = st->in_ended;
  }
  if (!st->closed)
    nghttp2_session_consume(st->h2->wire.session, st->id, n);
  h2_touch(&st->h2->wire);
  return (ssize_t)n;
}

/* ---- the answer ---- */

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags, nghttp2_data_source *source, void *arg);

static int submit_head(struct h2_stream *st, const struct head *head, bool ended) {
  nghttp2_nv nv[HEAD_FIELDS_MAX + 1];
  size_t n = 0;
  unsigned code = head->status == 101 ? 200 : head->status; /* RFC 8441 section 5 */
  const uint8_t status[] = {(uint8_t)('0' + code / 100), (uint8_t)('0' + code / 10 % 10), (uint8_t)('0' + code % 10)};
  nv[n++] = h2_static_field(SPAN(":status"), (struct span){status, sizeof status});
  for (unsigned i = 0; i < head->count; i++)
    if (!h2_is_hop_by_hop(head->fields[i].id))
      nv[n++] = h2_field(head->fields[i].name, head->fields[i].value);
  nghttp2_data_provider provider = {.source.ptr = st, .read_callback = next_data};
  if (code < 200)
    return nghttp2_submit_headers(st->h2->wire.session, NGHTTP2_FLAG_NONE, st->id, NULL, nv, n, NULL);
  return nghttp2_submit_response(st->h2->wire.session, st->id, nv, n, ended ? NULL : &provider);
}

/* Heads come in one piece. Returns the bytes that were taken. */
static ssize_t take_head(struct h2_stream *st, const uint8_t *data, size_t len) {
  struct head *head = &st->h2->wire.w->h2_head;
  if (!head_split_own_answer(head, data, len, st->to_head))
    return -1;
  bool tunnel = head->status == 101;
  if (head->status >= 200 || tunnel)
    h2_body_begin(&st->answer, tunnel ? BODY_RAW : head->body, head->length);
  if (submit_head(st, head, st->answer.phase == H2_ENDED) != 0)
    return -1;
  return (ssize_t)head->size;
}

static void resume(struct h2_stream *st) {
  if (st->answer.deferred && !st->closed)
    nghttp2_session_resume_data(st->h2->wire.session, st->id);
  st->answer.deferred = false;
  h2_touch(&st->h2->wire);
}

/* Of a body. 0: no room now. A stream without anything always has some, so that those that nobody reads do not stop the others. */
static ssize_t take_body(struct h2_stream *st, uint8_t *data, size_t len) {
  size_t before = st->answer.len;
  if (before >= H2_STREAM_HELD || (before && st->h2->held >= H2_HELD_MAX))
    return 0;
  ssize_t n = h2_body_take(st->h2->wire.w, &st->answer, data, len);
  st->h2->held += st->answer.len - before;
  return n;
}

ssize_t h2_write(struct sock *s, const struct iovec *iov, int count) {
  struct h2_stream *st = stream_of(s);
  ssize_t total = 0;
  for (int i = 0; i < count; i++) {
    uint8_t *data = iov[i].iov_base;
    for (size_t left = iov[i].iov_len; left;) {
      ssize_t n = st->closed || st->answer.phase == H2_ENDED ? -1
                  : st->answer.phase == H2_HEAD              ? take_head(st, data, left)
                                                             : take_body(st, data, left);
      if (n < 0) {
        s->failed = true;
        return -1;
      }
      if (n == 0) {
        s->writable = false;
        resume(st);
        return total;
      }
      data += n;
      left -= (size_t)n;
      total += n;
    }
  }
  resume(st);
  return total;
}

void h2_end(struct sock *s) {
  struct h2_stream *st = stream_of(s);
  if (st->answer.phase == H2_BODY && (st->answer.kind == BODY_RAW || st->answer.kind == BODY_UNTIL_CLOSE))
    st->answer.phase = H2_ENDED;
  resume(st);
}

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct h2_stream *st = source->ptr;
  struct worker *w = st->h2->wire.w;
  (void)session;
  (void)arg;
  ssize_t n = h2_body_next(&st->h2->wire, &st->answer, id, buf, length, flags);
  if (n < 0)
    return n;
  st->h2->held -= (size_t)n;
  st->h2->taken_ms = w->now_ms;
  if (!st->client.exchange) {
    wheel_set(&w->wheel, &st->client.sock.timer, w->now_ms + LIMIT_STALL);
  } else if (!st->client.sock.writable) {
    st->client.sock.writable = true;
    worker_again(w, &st->client);
  }
  return n;
}

/* ---- the end ---- */

void h2_stream_done(struct worker *w, struct client *c) {
  struct h2_stream *st = (struct h2_stream *)c;
  c->state = CLIENT_DONE;
  if (st->closed)
    return;
  if (st->in_len) {
    nghttp2_session_consume(st->h2->wire.session, st->id, st->in_len);
    block_put(w, st->in);
    st->in = NULL;
    st->in_len = st->in_at = 0;
  }
  if (st->answer.phase != H2_ENDED)
    nghttp2_submit_rst_stream(st->h2->wire.session, NGHTTP2_FLAG_NONE, st->id, NGHTTP2_INTERNAL_ERROR);
  wheel_set(&w->wheel, &c->sock.timer, w->now_ms + LIMIT_STALL);
  h2_touch(&st->h2->wire);
}

void h2_stream_timeout(struct worker *w, struct client *c) {
  struct h2_stream *st = (struct h2_stream *)c;
  (void)w;
  bool sent = st->answer.phase == H2_ENDED && !st->answer.len;
  nghttp2_submit_rst_stream(st->h2->wire.session, NGHTTP2_FLAG_NONE, st->id, sent ? NGHTTP2_NO_ERROR : NGHTTP2_CANCEL);
  h2_touch(&st->h2->wire);
}
