#include "orca-agent/builds/session_tunnel.h"

#include <assert.h>
#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"

#define FRAME 5u                /* a gRPC message begins with whether it is compressed, and its length */
#define DATA_FIELD (1 << 3 | 2) /* BytesMessage { bytes data = 1; } */
#define CHUNK_MAX 16000u        /* a message fits into one HTTP/2 frame, and its length into two bytes */
#define FRAMED_MAX ((size_t)1 << 20)
#define HEADERS_MAX 16u

struct session_tunnel {
  nghttp2_session *http2;
  int32_t stream;
  bool closed;
  struct buf received, message; /* incomplete messages from Docker; the unsent rest of ours */
  struct buf *plain;            /* borrowed during session_tunnel_send() */
};

/* ---- messages ---- */

static int unwrap_message(const uint8_t *message, size_t len, struct buf *plain) {
  if (len == 0)
    return 0;
  if (message[0] != DATA_FIELD)
    return -1;

  size_t size = 0;
  for (size_t at = 1; at < MIN(len, 5); at++) {
    size |= (size_t)(message[at] & 127) << 7 * (at - 1);
    if (!(message[at] & 128))
      return size == len - at - 1 ? buf_add(plain, message + at + 1, size) : -1;
  }
  return -1;
}

int session_tunnel_unwrap(struct buf *framed, struct buf *plain) {
  size_t at = 0;
  while (framed->len - at >= FRAME) {
    const uint8_t *frame = framed->data + at;
    size_t len = (size_t)frame[1] << 24 | (size_t)frame[2] << 16 | (size_t)frame[3] << 8 | frame[4];
    if (frame[0] || len > FRAMED_MAX / 2)
      return -1;
    if (len > framed->len - at - FRAME)
      break;

    if (unwrap_message(frame + FRAME, len, plain) < 0)
      return -1;
    at += FRAME + len;
  }

  buf_consume(framed, at);
  return 0;
}

/* Protobuf accepts a length of two bytes even if one would do. */
static int wrap_next_chunk(struct buf *plain, struct buf *message) {
  size_t size = MIN(plain->len, CHUNK_MAX), len = size + 3;
  const uint8_t head[] = {0, 0, 0, (uint8_t)(len >> 8), (uint8_t)len, DATA_FIELD, (uint8_t)(size | 128), (uint8_t)(size >> 7)};

  buf_add(message, head, sizeof head);
  buf_add(message, plain->data, size);
  buf_consume(plain, size);
  return buf_failed(message) ? -1 : 0;
}

/* ---- callbacks of nghttp2 ---- */

static ssize_t next_data(nghttp2_session *http2, int32_t id, uint8_t *to, size_t max, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct session_tunnel *t = arg;
  (void)http2, (void)id, (void)source;
  *flags = NGHTTP2_DATA_FLAG_NONE;
  if (!t->message.len && !t->plain->len)
    return NGHTTP2_ERR_DEFERRED;
  if (!t->message.len && wrap_next_chunk(t->plain, &t->message) < 0)
    return NGHTTP2_ERR_CALLBACK_FAILURE;

  size_t len = MIN(max, t->message.len);
  memcpy(to, t->message.data, len);
  buf_consume(&t->message, len);
  return (ssize_t)len;
}

static int on_data(nghttp2_session *http2, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct session_tunnel *t = arg;
  (void)http2, (void)flags, (void)id;
  return buf_add(&t->received, data, len) < 0 ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static int on_frame(nghttp2_session *http2, const nghttp2_frame *frame, void *arg) {
  struct session_tunnel *t = arg;
  (void)http2;
  bool is_of_stream = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
  t->closed |= frame->hd.type == NGHTTP2_RST_STREAM || (is_of_stream && frame->hd.flags & NGHTTP2_FLAG_END_STREAM);
  return 0;
}

/* ---- the stream ---- */

static nghttp2_nv header(const char *name, const char *value) {
  return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static void open_stream(struct session_tunnel *t, const char *id, const char *const *methods) {
  nghttp2_nv headers[HEADERS_MAX];
  size_t count = 0;
  headers[count++] = header(":method", "POST");
  headers[count++] = header(":scheme", "http");
  headers[count++] = header(":authority", "docker");
  headers[count++] = header(":path", "/moby.buildkit.v1.Control/Session");
  headers[count++] = header("content-type", "application/grpc");
  headers[count++] = header("te", "trailers");
  headers[count++] = header("x-docker-expose-session-uuid", id);
  headers[count++] = header("x-docker-expose-session-sharedkey", id);
  headers[count++] = header("x-docker-expose-session-name", "orca");
  for (; *methods; methods++) {
    assert(count < HEADERS_MAX);
    headers[count++] = header("x-docker-expose-session-grpc-method", *methods);
  }

  if (nghttp2_submit_settings(t->http2, NGHTTP2_FLAG_NONE, NULL, 0) != 0)
    out_of_memory();
  t->stream = nghttp2_submit_request(t->http2, NULL, headers, count, &(nghttp2_data_provider){.read_callback = next_data}, NULL);
  if (t->stream < 0)
    out_of_memory();
}

struct session_tunnel *session_tunnel_new(const char *id, const char *const *methods) {
  struct session_tunnel *t = xcalloc(1, sizeof *t);
  t->received = BUF_INIT(FRAMED_MAX);
  t->message = BUF_INIT(FRAMED_MAX);

  nghttp2_session_callbacks *callbacks;
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    out_of_memory();
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  if (nghttp2_session_client_new(&t->http2, callbacks, t) != 0)
    out_of_memory();
  nghttp2_session_callbacks_del(callbacks);

  open_stream(t, id, methods);
  return t;
}

void session_tunnel_free(struct session_tunnel *t) {
  if (!t)
    return;

  nghttp2_session_del(t->http2);
  buf_free(&t->received);
  buf_wipe(&t->message);
  free(t);
}

int session_tunnel_receive(struct session_tunnel *t, const uint8_t *data, size_t len, struct buf *plain) {
  if (nghttp2_session_mem_recv(t->http2, data, len) < 0 || t->closed)
    return -1;
  return session_tunnel_unwrap(&t->received, plain);
}

int session_tunnel_send(struct session_tunnel *t, struct buf *plain, struct buf *wire, size_t enough) {
  if (nghttp2_session_resume_data(t->http2, t->stream) == NGHTTP2_ERR_NOMEM) /* it need not have been waiting */
    return -1;

  const uint8_t *data;
  ssize_t len = 0;
  t->plain = plain;
  while (wire->len < enough && (len = nghttp2_session_mem_send(t->http2, &data)) > 0)
    buf_add(wire, data, (size_t)len);
  t->plain = NULL;

  bool is_over = !nghttp2_session_want_read(t->http2) && !nghttp2_session_want_write(t->http2);
  return len < 0 || is_over || buf_failed(wire) ? -1 : 0;
}
