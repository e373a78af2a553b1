#include "orca-proxy/h2/h2.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "orca-proxy/h2/h2_internal.h"

#define CONNECTION_WINDOW (1 << 24) /* more than all streams can use: one that waits does not stop the others */
#define UNSENT_MAX 131072           /* bytes in the kernel's queue of a client that takes nothing; the next requests wait until it does */
#define LIMIT_LAST_STREAMS 1000     /* ms for streams that were begun before the client knew that it should not */

static void flush(struct h2_wire *wire);

/* ---- floods ---- */

/* Takes the price of a frame that costs the client nothing. A client that goes on beyond its budget is sent away. */
static void charge(struct h2 *h, uint32_t price) {
  h->taken = 0;
  int64_t more = (h->wire.w->now_ms - h->cheap_ms) * H2_CHEAP_RATE / 1000;
  if (more > 0) {
    h->cheap = h->cheap + more > H2_CHEAP_BURST ? H2_CHEAP_BURST : h->cheap + (uint32_t)more;
    h->cheap_ms = h->wire.w->now_ms;
  }
  if (h->cheap >= price) {
    h->cheap -= price;
    return;
  }
  h->cheap = 0;
  nghttp2_session_terminate_session(h->wire.session, NGHTTP2_ENHANCE_YOUR_CALM);
}

/* ---- frames that arrive ---- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *arg) {
  struct h2 *h = arg;
  if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
    return 0;
  h2_request_reset(&h->request);
  if (h->stream_count >= H2_STREAMS_SCARCE && blocks_are_scarce(h->wire.w)) {
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
    return 0;
  }
  struct h2_stream *st = h2_stream_new(h, frame->hd.stream_id);
  if (!st)
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, st);
  return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len, const uint8_t *value,
                     size_t value_len, uint8_t flags, void *arg) {
  struct h2 *h = arg;
  (void)session;
  (void)flags;
  if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
    return 0; /* trailers of requests are dropped */
  bool too_large = h->request.too_large;
  h2_request_add(&h->request, name, name_len, value, value_len);
  if (too_large) /* a few bytes may stand for a field of 4 KiB */
    charge(h, 1);
  return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg) {
  struct h2 *h = arg;
  bool ended = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
  struct h2_stream *st = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
  switch (frame->hd.type) {
  case NGHTTP2_HEADERS:
    if (st && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
      h2_stream_prepare(st, ended);
    else if (st && ended)
      h2_stream_end_of_request(st);
    break;
  case NGHTTP2_DATA:
    if (st && ended)
      h2_stream_end_of_request(st);
    else if (frame->hd.length <= frame->data.padlen)
      charge(h, 1);
    break;
  case NGHTTP2_SETTINGS: /* clients send one or two */
    charge(h, 20);
    break;
  case NGHTTP2_RST_STREAM:
  case NGHTTP2_PING:
  case NGHTTP2_PRIORITY:
    charge(h, 1);
    break;
  default:
    break;
  }
  return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct h2_stream *st = nghttp2_session_get_stream_user_data(session, id);
  (void)flags;
  ((struct h2 *)arg)->body_bytes += len;
  if (!st)
    nghttp2_session_consume(session, id, len);
  else if (!h2_stream_take(st, data, len))
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_ENHANCE_YOUR_CALM);
  return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg) {
  struct h2_stream *st = nghttp2_session_get_stream_user_data(session, id);
  (void)error;
  (void)arg;
  if (st)
    h2_stream_free(st);
  return 0;
}

/* nghttp2 resets its stream, which it may never have opened. */
static int on_invalid(nghttp2_session *session, const nghttp2_frame *frame, int error, void *arg) {
  struct h2 *h = arg;
  (void)session;
  (void)error;
  if (frame->hd.stream_id > h->reset_id)
    h->reset_id = frame->hd.stream_id;
  return 0;
}

/* The answer was sent before the request was complete: the rest is discarded for a while, since clients like curl 7.88 lose an answer that a reset
 * follows at once, even without an error (RFC 9113 section 8.1). */
static int on_sent(nghttp2_session *session, const nghttp2_frame *frame, void *arg) {
  struct h2 *h = arg;
  bool ended = frame->hd.flags & NGHTTP2_FLAG_END_STREAM && (frame->hd.type == NGHTTP2_DATA || frame->hd.type == NGHTTP2_HEADERS);
  struct h2_stream *st = ended ? nghttp2_session_get_stream_user_data(session, frame->hd.stream_id) : NULL;
  h->begins += ended && h->begins < H2_STREAMS_MAX;
  h->taken += ended;
  if (frame->hd.type == NGHTTP2_GOAWAY)
    h->reset_id = INT32_MAX;
  else if (frame->hd.type == NGHTTP2_RST_STREAM && frame->hd.stream_id > h->reset_id)
    h->reset_id = frame->hd.stream_id;
  if (st && !st->in_ended)
    wheel_set(&h->wire.w->wheel, &st->client.sock.timer, h->wire.w->now_ms + LIMIT_LINGER);
  return 0;
}

/* ---- the connection ---- */

static int make_session(struct h2 *h) {
  static const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, H2_STREAMS_MAX},
                                                    {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_WINDOW},
                                                    {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEAD_MAX},
                                                    {NGHTTP2_SETTINGS_ENABLE_CONNECT_PROTOCOL, 1}};
  nghttp2_session_callbacks *callbacks;
  nghttp2_option *option;
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    return -1;
  if (nghttp2_option_new(&option) != 0) {
    nghttp2_session_callbacks_del(callbacks);
    return -1;
  }
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
  nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
  nghttp2_option_set_no_auto_window_update(option, 1);
  nghttp2_option_set_no_closed_streams(option, 1);
  nghttp2_option_set_stream_reset_rate_limit(option, H2_RESETS_BURST, H2_RESETS_RATE);
  nghttp2_mem allocator = h2_allocator(h->wire.w);
  int rc = nghttp2_session_server_new3(&h->wire.session, callbacks, h, option, &allocator);
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  return rc == 0 && nghttp2_submit_settings(h->wire.session, NGHTTP2_FLAG_NONE, settings, sizeof settings / sizeof *settings) == 0 &&
                 nghttp2_session_set_local_window_size(h->wire.session, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW) == 0
             ? 0
             : -1;
}

bool h2_begin(struct worker *w, struct client *c) {
  struct h2 *h = calloc(1, sizeof *h);
  if (h) {
    h->wire = (struct h2_wire){.w = w, .sock = &c->sock, .flush = flush};
    h->client = c;
    h->frame_left = NGHTTP2_CLIENT_MAGIC_LEN;
    h->cheap = H2_CHEAP_BURST;
    h->begins = H2_BEGINS;
    h->cheap_ms = h->taken_ms = h->begins_ms = w->now_ms;
    h->streams.next = h->streams.prev = &h->streams;
    h2_request_init(&h->request);
  }
  if (!h || make_session(h) < 0) {
    if (h)
      nghttp2_session_del(h->wire.session);
    free(h);
    client_close(w, c);
    return false;
  }
  (void)setsockopt(c->sock.fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){UNSENT_MAX}, sizeof(int)); /* else the kernel's limit counts */
  h->next = w->h2_all;
  if (h->next)
    h->next->prev = h;
  w->h2_all = h;
  c->h2 = h;
  c->state = CLIENT_H2;
  h2_touch(&h->wire);
  return true;
}

void h2_close(struct worker *w, struct client *c) {
  struct h2 *h = c->h2;
  c->h2 = NULL;
  while (h->streams.next != &h->streams)
    h2_stream_free(h->streams.next);
  if (h->prev)
    h->prev->next = h->next;
  else
    w->h2_all = h->next;
  if (h->next)
    h->next->prev = h->prev;
  h2_wire_release(&h->wire);
  h->client = NULL;
  h->wire.sock = NULL;
  h2_touch(&h->wire); /* flush() frees it: nghttp2 may be calling */
}

/* nghttp2 remembers no closed streams here, which saves their memory, and so ignores frames for them. Only those that may have crossed a reset of
 * ours have to be ignored (RFC 9113 sections 5.1 and 5.1.1). */
static void refuse_if_closed(struct h2 *h, uint8_t type, int32_t id) {
  nghttp2_session *session = h->wire.session;
  if (id <= h->reset_id || id % 2 == 0 || nghttp2_session_get_stream_remote_close(session, id) >= 0)
    return;
  if (type == NGHTTP2_HEADERS) {
    nghttp2_session_terminate_session(session, id == h->newest_id ? NGHTTP2_STREAM_CLOSED : NGHTTP2_PROTOCOL_ERROR);
    return;
  }
  h->reset_id = id;
  charge(h, 1);
  nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_STREAM_CLOSED);
}

/* Follows the frames' headers, and stops behind that of DATA or HEADERS for a stream that has begun earlier: *id is set then. Returns the bytes that
 * it has passed. */
static size_t scan_frames(struct h2 *h, const uint8_t *data, size_t len, int32_t *id) {
  const uint8_t *head = h->frame_head;
  size_t at = 0;
  while (len - at > h->frame_left) {
    at += h->frame_left;
    size_t missing = sizeof h->frame_head - h->frame_head_len, n = len - at < missing ? len - at : missing;
    memcpy(h->frame_head + h->frame_head_len, data + at, n);
    at += n;
    h->frame_left = 0;
    h->frame_head_len = n < missing ? h->frame_head_len + n : 0;
    if (n < missing)
      break;
    h->frame_left = (size_t)head[0] << 16 | (size_t)head[1] << 8 | head[2];
    int32_t stream = (head[5] & 0x7f) << 24 | head[6] << 16 | head[7] << 8 | head[8];
    if (head[3] == NGHTTP2_HEADERS && stream > h->newest_id) {
      h->newest_id = stream;
    } else if ((head[3] == NGHTTP2_HEADERS || head[3] == NGHTTP2_DATA) && stream <= h->newest_id) {
      *id = stream;
      return at;
    }
  }
  h->frame_left -= len - at;
  return len;
}

bool h2_take(struct worker *w, struct client *c, const uint8_t *data, size_t len) {
  struct h2 *h = c->h2;
  h->body_bytes = 0;
  for (size_t n; len && c->h2; data += n, len -= n) {
    int32_t id = 0;
    n = scan_frames(h, data, len, &id);
    if (nghttp2_session_mem_recv(h->wire.session, data, n) < 0)
      client_close(w, c);
    else if (id)
      refuse_if_closed(h, h->frame_head[3], id);
  }
  return c->h2 != NULL;
}

void h2_run(struct worker *w, struct client *c) {
  struct h2 *h = c->h2;
  h2_touch(&h->wire);
  if (h->ready && !h2_may_begin(h) && !c->sock.failed) /* it asks for more than it takes: flush() goes on here */
    return;
  int64_t end = worker_clock_us() + (h->taken < H2_TRUSTED ? H2_TURN_US : 10 * H2_TURN_US);
  for (unsigned round = 0; c->sock.readable && (round == 0 || worker_clock_us() < end); round++) {
    bool bulk = h->body_bytes > H2_FRAMES_READ / 2;
    ssize_t n = sock_read(&c->sock, w->h2_in, bulk ? sizeof w->h2_in : H2_FRAMES_READ);
    if (n == 0 || c->sock.failed) {
      client_close(w, c);
      return;
    }
    if (n < 0)
      break;
    if (!h2_take(w, c, w->h2_in, (size_t)n))
      return;
  }
  h2_stream_begin_ready(h, end);
  if (!c->sock.closed && (c->sock.readable || h2_may_begin(h)))
    worker_again(w, c);
}

void h2_make_room(struct worker *w) {
  struct h2 *worst = NULL;
  for (struct h2 *h = w->h2_all; h; h = h->next)
    if (h->taken_ms + H2_TAKE_MS <= w->now_ms && (!worst || h->taken_ms < worst->taken_ms) && (h->held || h->wire.out_len))
      worst = h;
  if (worst)
    client_close(w, worst->client);
}

void h2_timeout(struct worker *w, struct client *c) {
  if (c->h2->stream_count && !w->draining) { /* flush() has set it */
    h2_run(w, c);
    return;
  }
  nghttp2_submit_goaway(c->h2->wire.session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(c->h2->wire.session), NGHTTP2_NO_ERROR, NULL,
                        0);
  h2_touch(&c->h2->wire);
}

void h2_drain(struct worker *w) {
  for (struct h2 *h = w->h2_all; h; h = h->next) {
    nghttp2_submit_shutdown_notice(h->wire.session);
    wheel_set(&w->wheel, &h->client->sock.timer, w->now_ms + LIMIT_LAST_STREAMS);
    h2_touch(&h->wire);
  }
}

/* ---- output ---- */

static void flush(struct h2_wire *wire) {
  struct h2 *h = (struct h2 *)wire;
  struct client *c = h->client;
  if (!c) {
    nghttp2_session_del(wire->session);
    h2_request_fini(&h->request);
    free(h);
  } else if (!h2_wire_send(wire, H2_SENDS)) {
    client_close(wire->w, c);
  } else if (!wire->out_len && !nghttp2_session_want_read(wire->session) && !nghttp2_session_want_write(wire->session)) {
    client_linger(wire->w, c);
  } else {
    client_set_busy(wire->w, c, h->stream_count != 0);
    if (wire->unsent || h2_may_begin(h))
      worker_again(wire->w, c);
    else if (h->ready && !wire->out_len)
      wheel_set(&wire->w->wheel, &c->sock.timer, h->begins_ms + H2_BEGINS_MS);
  }
}
