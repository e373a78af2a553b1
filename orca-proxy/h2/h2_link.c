#include "orca-proxy/h2/h2_link.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "orca-proxy/h2/h2.h"
#include "orca-proxy/h2/h2_request.h"
#include "orca-proxy/h2/h2_wire.h"

#define CONNECTION_WINDOW (1 << 24)
#define USUAL_HEAD ((size_t)255) /* bytes */

struct h2_call {
  struct upstream up; /* first */
  struct h2_link *link;
  int32_t id; /* 0: its head was not submitted yet */
  struct h2_call *next, *prev;
  bool closed;  /* for nghttp2 */
  bool due;     /* part of the response has arrived since its exchange last ran */
  bool chunked; /* the answer's body has no length: it is given in chunks */
  struct h2_body request;
  /* The answer: heads as text, then the body, then trailers. */
  struct buf text, trailers;
  struct block *in;
  size_t in_at, in_len;
  bool has_head, has_length, ended, last_given;
  bool expects_trailers; /* the head announces them, or is gRPC's */
  char status[4];
  uint8_t length_len, length[20]; /* the value of content-length, until end_head() */
};

struct h2_link {
  struct h2_wire wire; /* first */
  struct sock sock;
  struct endpoint *endpoint;
  struct h2_link *next;
  struct h2_call calls; /* head of a ring */
  unsigned count, due_count;
  bool connected, leaving; /* leaving: the instance takes no new streams */
};

static struct h2_call *call_of(const struct sock *s) {
  return (struct h2_call *)(uintptr_t)s;
}

static struct h2_link *link_of(const struct sock *s) {
  return (struct h2_link *)(uintptr_t)((const char *)s - offsetof(struct h2_link, sock));
}

/* ---- calls ---- */

static void call_free(struct h2_call *c) {
  struct worker *w = c->link->wire.w;
  c->prev->next = c->next;
  c->next->prev = c->prev;
  c->link->count--;
  c->link->due_count -= c->due;
  c->due = false;
  if (c->in)
    block_put(w, c->in);
  h2_body_fini(w, &c->request);
  buf_free(&c->text);
  buf_free(&c->trailers);
  wheel_remove(&w->wheel, &c->up.sock.timer);
  c->up.sock.closed = true;
  sock_free_later(w, &c->up.sock);
}

/* Something of the answer has come, or the connection has changed. */
static void run(struct h2_call *c) {
  c->link->due_count -= c->due;
  c->due = false;
  c->up.sock.readable = true;
  if (c->up.exchange)
    exchange_run(c->link->wire.w, c->up.exchange);
}

/* The head, body and trailers of a short response usually arrive together, and are cheaper to forward at once. */
static void run_after_read(struct h2_call *c) {
  c->link->due_count += !c->due;
  c->due = true;
}

static void run_due_calls(struct h2_link *link) {
  for (struct h2_call *c = link->calls.next, *next; link->due_count && c != &link->calls; c = next) {
    next = c->next;
    if (c->due)
      run(c);
  }
}

static void call_failed(struct h2_call *c) {
  c->closed = true;
  c->up.sock.failed = c->up.sock.readable = true;
  if (c->up.exchange)
    exchange_run(c->link->wire.w, c->up.exchange);
}

void h2_call_close(struct worker *w, struct upstream *u) {
  struct h2_call *c = (struct h2_call *)u;
  (void)w;
  u->exchange = NULL;
  if (u->in)
    block_put(w, u->in);
  u->in = NULL;
  if (c->closed || c->id <= 0) {
    call_free(c);
    return;
  }
  if (c->ended && c->request.phase == H2_ENDED && !c->request.len) /* complete: nghttp2 is about to close it */
    return;
  if (c->in_len)
    nghttp2_session_consume_connection(c->link->wire.session, c->in_len);
  c->in_len = 0;
  wheel_remove(&c->link->wire.w->wheel, &u->sock.timer);
  nghttp2_submit_rst_stream(c->link->wire.session, NGHTTP2_FLAG_NONE, c->id, NGHTTP2_CANCEL);
  h2_touch(&c->link->wire); /* on_close() frees it */
}

static const uint8_t crlf[] = {'\r', '\n'}, last_chunk[] = {'0', '\r', '\n'};

static size_t give_text(struct h2_call *c, uint8_t *to, size_t len) {
  size_t n = len < c->text.len ? len : c->text.len;
  if (n) {
    memcpy(to, c->text.data, n);
    buf_consume(&c->text, n);
  }
  return n;
}

static size_t give_body(struct h2_call *c, uint8_t *to, size_t len) {
  size_t around = c->chunked ? CHUNK_HEAD_MAX + 2 : 0, n = len > around ? len - around : 0, used = 0;
  if (n > c->in_len)
    n = c->in_len;
  if (!n)
    return 0;
  if (c->chunked)
    used = chunk_head((char *)to, n);
  memcpy(to + used, c->in->data + c->in_at, n);
  used += n;
  if (c->chunked) {
    memcpy(to + used, crlf, 2);
    used += 2;
  }
  c->in_at += n;
  c->in_len -= n;
  if (!c->in_len) {
    block_put(c->link->wire.w, c->in);
    c->in = NULL;
    c->in_at = 0;
  }
  if (c->closed)
    nghttp2_session_consume_connection(c->link->wire.session, n);
  else
    nghttp2_session_consume(c->link->wire.session, c->id, n);
  h2_touch(&c->link->wire);
  return used;
}

ssize_t h2_call_read(struct sock *s, void *data, size_t len) {
  struct h2_call *c = call_of(s);
  uint8_t *to = data;
  size_t n = give_text(c, to, len);
  if (c->has_head && !c->text.len)
    n += give_body(c, to + n, len - n);
  if (c->has_head && c->ended && !c->text.len && !c->in_len && c->chunked && !c->last_given && len - n >= c->trailers.len + 5) {
    memcpy(to + n, last_chunk, 3);
    if (c->trailers.len)
      memcpy(to + n + 3, c->trailers.data, c->trailers.len);
    memcpy(to + n + 3 + c->trailers.len, crlf, 2);
    n += c->trailers.len + 5;
    c->last_given = true;
  }
  if (n)
    return (ssize_t)n;
  s->readable = false;
  errno = EAGAIN;
  if (c->closed && !c->ended)
    s->failed = true;
  return -1;
}

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct h2_call *c = source->ptr;
  (void)session;
  (void)arg;
  ssize_t n = h2_body_next(&c->link->wire, &c->request, id, buf, length, flags);
  if (n > 0 && !c->up.sock.writable && c->up.exchange) {
    c->up.sock.writable = true;
    worker_again(c->link->wire.w, c->up.exchange->client);
  }
  return n;
}

static ssize_t take_head(struct h2_call *c, const uint8_t *data, size_t len) {
  struct worker *w = c->link->wire.w;
  struct head *h = &w->h2_head;
  nghttp2_nv nv[HEAD_FIELDS_MAX + 5];
  size_t n = 0;
  if (!head_split_own_request(h, data, len) || span_is(head_value(h, FIELD_UPGRADE), "websocket"))
    return -1;
  h2_body_begin(&c->request, h->body, h->length);
  nv[n++] = h2_static_field(SPAN(":method"), h->method);
  nv[n++] = h2_static_field(SPAN(":scheme"), SPAN("http"));
  nv[n++] = h2_static_field(SPAN(":authority"), h->host);
  nv[n++] = h2_static_field(SPAN(":path"), h->target);
  nv[n++] = h2_static_field(SPAN("te"), SPAN("trailers"));
  for (unsigned i = 0; i < h->count; i++)
    if (!h2_is_hop_by_hop(h->fields[i].id) && h->fields[i].id != FIELD_HOST && h->fields[i].id != FIELD_TE)
      nv[n++] = h2_field(h->fields[i].name, h->fields[i].value);
  nghttp2_data_provider provider = {.source.ptr = c, .read_callback = next_data};
  c->id = nghttp2_submit_request(c->link->wire.session, NULL, nv, n, c->request.phase == H2_ENDED ? NULL : &provider, c);
  return c->id < 0 ? -1 : (ssize_t)h->size;
}

ssize_t h2_call_write(struct sock *s, const struct iovec *iov, int count) {
  struct h2_call *c = call_of(s);
  ssize_t total = 0;
  for (int i = 0; i < count; i++) {
    uint8_t *data = iov[i].iov_base;
    for (size_t left = iov[i].iov_len; left;) {
      ssize_t n = c->closed || c->request.phase == H2_ENDED ? -1
                  : c->request.phase == H2_HEAD             ? take_head(c, data, left)
                                                            : h2_body_take(c->link->wire.w, &c->request, data, left);
      if (n < 0) {
        s->failed = true;
        return -1;
      }
      s->writable = n > 0;
      if (!n)
        break;
      data += n;
      left -= (size_t)n;
      total += n;
    }
  }
  if (c->request.deferred)
    nghttp2_session_resume_data(c->link->wire.session, c->id);
  c->request.deferred = false;
  h2_touch(&c->link->wire);
  return total;
}

/* ---- frames that arrive ---- */

static void add_field(struct h2_call *c, struct span name, struct span value) {
  bool is_length = span_is(name, "content-length");
  if (is_length && value.len <= sizeof c->length) {
    memcpy(c->length, value.at, value.len);
    c->length_len = (uint8_t)value.len;
    return;
  }

  c->has_length |= is_length; /* too long for a number: the exchange refuses it */
  c->expects_trailers |= span_is(name, "trailer") || (span_is(name, "content-type") && page_is_for_grpc(value));
  h2_add_field_line(&c->text, name.at, name.len, value.at, value.len);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len, const uint8_t *value,
                     size_t value_len, uint8_t flags, void *arg) {
  struct h2_call *c = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
  (void)flags;
  (void)arg;
  if (!c || frame->hd.type != NGHTTP2_HEADERS)
    return 0;
  if (c->has_head) {
    h2_add_field_line(&c->trailers, name, name_len, value, value_len);
    return 0;
  }
  if (name_len == 7 && memcmp(name, ":status", 7) == 0 && value_len == 3) {
    memcpy(c->status, value, 3);
    c->has_length = c->expects_trailers = false;
    c->length_len = 0;
    char line[] = "HTTP/1.1 000 \r\n";
    memcpy(line + strlen("HTTP/1.1 "), value, 3);
    buf_reserve(&c->text, USUAL_HEAD);
    buf_add(&c->text, line, sizeof line - 1);
  } else if (name_len && name[0] != ':') {
    add_field(c, (struct span){name, name_len}, (struct span){value, value_len});
  }
  return 0;
}

static void end_head(struct h2_call *c, bool ended) {
  bool no_body = c->status[0] == '1' || strcmp(c->status, "204") == 0 || strcmp(c->status, "304") == 0;
  bool to_head = c->up.exchange && c->up.exchange->to_head;
  if (c->status[0] != '1')
    c->has_head = true;

  /* In HTTP/1.1, only a chunked body can have trailers. nghttp2 still checks the body against the length that is dropped here. */
  bool needs_chunks = c->expects_trailers && !ended && !no_body && !to_head;
  if (c->length_len && !needs_chunks) {
    h2_add_field_line(&c->text, (const uint8_t *)"content-length", strlen("content-length"), c->length, c->length_len);
    c->has_length = true;
  }

  if (!no_body && !c->has_length)
    buf_add_str(&c->text, ended ? "content-length: 0\r\n" : "transfer-encoding: chunked\r\n");
  c->chunked = c->has_head && !no_body && !c->has_length && !ended;
  buf_add_str(&c->text, "\r\n");
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg) {
  struct h2_link *link = arg;
  struct h2_call *c = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
  bool ended = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
  if (frame->hd.type == NGHTTP2_GOAWAY)
    link->leaving = true;
  if (!c || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
    return 0;
  if (frame->hd.type == NGHTTP2_HEADERS && !c->has_head)
    end_head(c, ended);
  c->ended |= ended;
  if (buf_failed(&c->text) || buf_failed(&c->trailers))
    call_failed(c);
  else if (ended)
    run(c);
  else if (frame->hd.type == NGHTTP2_HEADERS)
    run_after_read(c);
  return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct h2_link *link = arg;
  struct h2_call *c = nghttp2_session_get_stream_user_data(session, id);
  (void)flags;
  if (!c || !c->up.exchange || c->closed) {
    nghttp2_session_consume(session, id, len);
    return 0;
  }
  if (!c->in && !(c->in = block_get(link->wire.w))) {
    call_failed(c);
    return 0;
  }
  if (c->in_at + c->in_len + len > BLOCK_SIZE) {
    memmove(c->in->data, c->in->data + c->in_at, c->in_len);
    c->in_at = 0;
  }
  if (c->in_len + len > BLOCK_SIZE) {
    call_failed(c);
    return 0;
  }
  memcpy(c->in->data + c->in_at + c->in_len, data, len);
  c->in_len += len;
  run_after_read(c);
  return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg) {
  struct h2_call *c = nghttp2_session_get_stream_user_data(session, id);
  (void)error;
  (void)arg;
  if (!c)
    return 0;
  c->closed = true;
  if (!c->up.exchange)
    call_free(c);
  else if (!c->ended)
    call_failed(c);
  return 0;
}

/* ---- links ---- */

static int make_session(struct h2_link *link) {
  static const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_WINDOW}, {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEAD_MAX}};
  nghttp2_session_callbacks *callbacks;
  nghttp2_option *option;
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    return -1;
  if (nghttp2_option_new(&option) != 0) {
    nghttp2_session_callbacks_del(callbacks);
    return -1;
  }
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
  nghttp2_option_set_no_auto_window_update(option, 1);
  nghttp2_mem allocator = h2_allocator(link->wire.w);
  int rc = nghttp2_session_client_new3(&link->wire.session, callbacks, link, option, &allocator);
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  return rc == 0 && nghttp2_submit_settings(link->wire.session, NGHTTP2_FLAG_NONE, settings, sizeof settings / sizeof *settings) == 0 &&
                 nghttp2_session_set_local_window_size(link->wire.session, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW) == 0
             ? 0
             : -1;
}

static void link_close(struct h2_link *link) {
  if (!link->wire.sock)
    return;
  if (link->endpoint) {
    struct h2_link **at = &link->endpoint->links;
    while (*at != link)
      at = &(*at)->next;
    *at = link->next;
  }
  link->wire.sock = NULL;
  while (link->calls.next != &link->calls) {
    struct h2_call *c = link->calls.next;
    call_failed(c);                              /* its exchange closes it */
    if (link->calls.next == c && c->up.exchange) /* unless it waits for its client to read */
      exchange_cut_off(link->wire.w, c->up.exchange);
    if (link->calls.next == c)
      call_free(c);
  }
  h2_wire_release(&link->wire);
  wheel_remove(&link->wire.w->wheel, &link->sock.timer);
  link->sock.closed = true;
  h2_touch(&link->wire);
}

static bool is_over(struct h2_link *link) {
  struct h2_wire *wire = &link->wire;
  if (link->connected && !h2_wire_send(wire, UINT_MAX))
    return true;
  return (link->leaving && !link->count) ||
         (link->connected && !nghttp2_session_want_read(wire->session) && !nghttp2_session_want_write(wire->session));
}

static void flush(struct h2_wire *wire) {
  struct h2_link *link = (struct h2_link *)wire;
  if (!wire->sock) {
    nghttp2_session_del(wire->session);
    sock_free_later(wire->w, &link->sock);
  } else if (is_over(link)) {
    link_close(link);
  } else if (link->connected) {
    if (link->count)
      wheel_clear(&link->sock.timer);
    else
      wheel_set(&wire->w->wheel, &link->sock.timer, wire->w->now_ms + LIMIT_UPSTREAM_IDLE);
  }
}

void h2_link_free(struct sock *s) {
  free(link_of(s));
}

static struct h2_link *link_open(struct worker *w, struct endpoint *e, int *sys_errno) {
  struct h2_link *link = calloc(1, sizeof *link);
  *sys_errno = ENOMEM;
  if (!link)
    return NULL;
  link->sock = (struct sock){.kind = SOCK_LINK, .fd = upstream_connect(w, e)};
  link->wire = (struct h2_wire){.w = w, .sock = &link->sock, .flush = flush};
  link->endpoint = e;
  link->calls.next = link->calls.prev = &link->calls;
  if (link->sock.fd < 0)
    *sys_errno = errno;
  if (link->sock.fd < 0 || make_session(link) < 0 || sock_register(w, &link->sock) < 0) {
    nghttp2_session_del(link->wire.session);
    if (link->sock.fd >= 0)
      close(link->sock.fd);
    free(link);
    return NULL;
  }
  link->next = e->links;
  e->links = link;
  wheel_set(&w->wheel, &link->sock.timer, w->now_ms + LIMIT_CONNECT);
  return link;
}

static bool has_room(const struct h2_link *link) {
  uint32_t most = nghttp2_session_get_remote_settings(link->wire.session, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
  return !link->leaving && link->count < (most < H2_LINK_STREAMS ? most : H2_LINK_STREAMS);
}

struct upstream *h2_call_open(struct worker *w, struct endpoint *e, int *sys_errno) {
  struct h2_link *link = e->links;
  while (link && !has_room(link))
    link = link->next;
  if (!link && !(link = link_open(w, e, sys_errno)))
    return NULL;
  struct h2_call *c = recycler_get_zeroed(&w->h2_memory, sizeof *c);
  if (!c) {
    *sys_errno = ENOMEM;
    return NULL;
  }
  c->up.sock = (struct sock){.kind = SOCK_CALL, .fd = -1, .layered = true, .writable = link->connected};
  c->up.state = link->connected ? UPSTREAM_BUSY : UPSTREAM_CONNECTING;
  upstream_attach(&c->up, e);
  c->link = link;
  c->text = BUF_INIT(HEAD_MAX);
  c->trailers = BUF_INIT(CHUNK_TRAILERS_MAX);
  chunk_init(&c->request.chunks);
  c->next = &link->calls;
  c->prev = link->calls.prev;
  link->calls.prev->next = c;
  link->calls.prev = c;
  link->count++;
  if (!link->connected)
    wheel_set(&w->wheel, &c->up.sock.timer, w->now_ms + LIMIT_CONNECT);
  return &c->up;
}

void h2_link_close_all(struct worker *w, struct endpoint *e) {
  (void)w;
  for (struct h2_link *link = e->links, *next; link; link = next) {
    next = link->next;
    link->leaving = true; /* flush() closes it after its last stream, which may outlive the endpoint */
    link->endpoint = NULL;
    h2_touch(&link->wire);
  }
  e->links = NULL;
}

static void connected(struct h2_link *link) {
  link->connected = true;
  wheel_clear(&link->sock.timer);
  for (struct h2_call *c = link->calls.next, *next; c != &link->calls; c = next) {
    next = c->next;
    c->up.sock.writable = true;
    if (c->up.exchange)
      exchange_run(link->wire.w, c->up.exchange);
  }
}

void h2_link_event(struct worker *w, struct sock *s) {
  struct h2_link *link = link_of(s);
  if (!link->connected && !s->failed && s->writable && !s->hung_up)
    connected(link);
  h2_touch(&link->wire);
  while (s->readable && !s->closed && !s->failed) {
    ssize_t n = sock_read(s, w->h2_in, sizeof w->h2_in);
    if (n < 0 && !s->failed)
      return;
    if (n <= 0 || nghttp2_session_mem_recv(link->wire.session, w->h2_in, (size_t)n) < 0) {
      link_close(link);
      return;
    }
    run_due_calls(link);
  }
  if (s->failed && !s->closed)
    link_close(link);
}

void h2_link_timeout(struct worker *w, struct sock *s) {
  (void)w;
  link_close(link_of(s));
}
