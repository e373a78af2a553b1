#include "orca-keeper/grpc_health.h"

#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/alloc.h"

#define ANSWER_MAX 1024
#define SERVICE_MAX 100 /* so that lengths take one byte */

struct grpc_health {
  struct loop *loop;
  int fd;
  struct loop_io io;
  nghttp2_session *session;
  grpc_health_done *done;
  void *arg;
  uint8_t question[5 + 2 + SERVICE_MAX];
  size_t question_len, question_sent;
  uint8_t answer[ANSWER_MAX];
  size_t answer_len;
  int http_status, grpc_status; /* -1: none yet */
  char message[96];
  bool ended, writing;
};

/* ---- the protocol ---- */

/* A message is a byte that says whether it is compressed, its length in four bytes, and HealthCheckRequest { string service = 1; }. */
static size_t write_question(uint8_t *out, const char *service) {
  size_t len = strlen(service), message = len ? len + 2 : 0;
  memset(out, 0, 5);
  out[4] = (uint8_t)message;
  if (len) {
    out[5] = 1 << 3 | 2;
    out[6] = (uint8_t)len;
    for (size_t i = 0; i < len; i++)
      out[7 + i] = (uint8_t)service[i];
  }
  return 5 + message;
}

/* HealthCheckResponse { ServingStatus status = 1; }: UNKNOWN, SERVING, NOT_SERVING, SERVICE_UNKNOWN. -1: not understood. */
static int read_status(const uint8_t *answer, size_t len) {
  if (len < 5 || answer[0] || answer[1] || answer[2] || answer[3] || answer[4] != len - 5)
    return -1;
  if (len == 5)
    return 0;
  return len == 7 && answer[5] == 1 << 3 && answer[6] < 4 ? answer[6] : -1;
}

static void conclude(struct grpc_health *h) {
  static const char *const states[] = {"serving status unknown", "", "not serving", "unknown service"};
  char reason[200] = "";
  int status = read_status(h->answer, h->answer_len);
  if (h->grpc_status > 0)
    snprintf(reason, sizeof reason, "status %d%s%s", h->grpc_status, *h->message ? ": " : "", h->message);
  else if (h->http_status != 200)
    snprintf(reason, sizeof reason, "http %d", h->http_status);
  else if (status < 0)
    snprintf(reason, sizeof reason, "invalid response");
  else
    snprintf(reason, sizeof reason, "%s", states[status]);
  h->done(h->arg, !*reason, reason);
}

/* ---- callbacks of nghttp2 ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len, const uint8_t *value,
                     size_t value_len, uint8_t flags, void *arg) {
  struct grpc_health *h = arg;
  char text[sizeof h->message];
  (void)session;
  (void)frame;
  (void)flags;
  size_t len = value_len < sizeof text - 1 ? value_len : sizeof text - 1;
  memcpy(text, value, len);
  text[len] = 0;
  if (name_len == 7 && memcmp(name, ":status", 7) == 0)
    h->http_status = atoi(text);
  else if (name_len == 11 && memcmp(name, "grpc-status", 11) == 0)
    h->grpc_status = atoi(text);
  else if (name_len == 12 && memcmp(name, "grpc-message", 12) == 0)
    memcpy(h->message, text, sizeof text);
  return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct grpc_health *h = arg;
  (void)session;
  (void)flags;
  (void)id;
  if (len > sizeof h->answer - h->answer_len)
    return NGHTTP2_ERR_CALLBACK_FAILURE;
  memcpy(h->answer + h->answer_len, data, len);
  h->answer_len += len;
  return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg) {
  struct grpc_health *h = arg;
  (void)session;
  (void)id;
  (void)error;
  h->ended = true;
  return 0;
}

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct grpc_health *h = arg;
  (void)session;
  (void)id;
  (void)source;
  size_t n = h->question_len - h->question_sent;
  if (n > length)
    n = length;
  memcpy(buf, h->question + h->question_sent, n);
  h->question_sent += n;
  if (h->question_sent == h->question_len)
    *flags |= NGHTTP2_DATA_FLAG_EOF;
  return (ssize_t)n;
}

/* ---- the connection ---- */

static void failed(struct grpc_health *h, int error) {
  char text[96];
  h->done(h->arg, false, error ? strerror_r(error, text, sizeof text) : "the connection was closed");
}

/* Returns -1 when the connection has failed. */
static int send_frames(struct grpc_health *h) {
  const uint8_t *data;
  ssize_t n;
  while ((n = nghttp2_session_mem_send(h->session, &data)) > 0)
    if (send(h->fd, data, (size_t)n, MSG_NOSIGNAL) != n) /* some hundred bytes: they fit into an empty socket */
      return -1;
  return n < 0 ? -1 : 0;
}

static void on_event(void *arg, uint32_t events) {
  struct grpc_health *h = arg;
  uint8_t data[4096];
  int error = 0;
  socklen_t len = sizeof error;
  if (!h->writing) { /* the connection is made, or refused */
    if (getsockopt(h->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 || error || loop_io_change(h->loop, &h->io, EPOLLIN, NULL) < 0) {
      failed(h, error ? error : errno);
      return;
    }
    h->writing = true;
  }
  ssize_t n = events & (EPOLLIN | EPOLLHUP | EPOLLERR) ? recv(h->fd, data, sizeof data, MSG_DONTWAIT) : -1;
  if (n < 0 && events & (EPOLLIN | EPOLLHUP | EPOLLERR) && errno != EAGAIN) {
    failed(h, errno);
    return;
  }
  if (n > 0 && nghttp2_session_mem_recv(h->session, data, (size_t)n) < 0) {
    h->done(h->arg, false, "the server does not support HTTP/2");
    return;
  }
  if (h->ended)
    conclude(h);
  else if (n == 0 || send_frames(h) < 0)
    failed(h, 0);
}

#define FIELD(name_, value_, len_)                                                                                                                   \
  ((nghttp2_nv){.name = (uint8_t *)(uintptr_t)(name_), .value = (uint8_t *)(uintptr_t)(value_), .namelen = sizeof(name_) - 1, .valuelen = (len_)})
#define FIXED(name_, value_) FIELD(name_, value_, sizeof(value_) - 1)

static int make_session(struct grpc_health *h, const char *authority) {
  nghttp2_session_callbacks *callbacks;
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    return -1;
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
  int rc = nghttp2_session_client_new(&h->session, callbacks, h);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_nv nv[] = {FIXED(":method", "POST"),
                           FIXED(":scheme", "http"),
                           FIXED(":path", "/grpc.health.v1.Health/Check"),
                           FIELD(":authority", authority, strlen(authority)),
                           FIXED("content-type", "application/grpc"),
                           FIXED("te", "trailers"),
                           FIXED("user-agent", "orca-keeper")};
  const nghttp2_data_provider provider = {.read_callback = next_data};
  return rc == 0 && nghttp2_submit_settings(h->session, NGHTTP2_FLAG_NONE, NULL, 0) == 0 &&
                 nghttp2_submit_request(h->session, NULL, nv, sizeof nv / sizeof *nv, &provider, NULL) > 0
             ? 0
             : -1;
}

struct grpc_health *grpc_health_start(struct loop *loop, const struct sockaddr *to, socklen_t len, const char *authority, const char *service,
                                      grpc_health_done *done, void *arg, struct err *err) {
  struct grpc_health *h = xcalloc(1, sizeof *h);
  if (strlen(service) > SERVICE_MAX) {
    free(h);
    err_set(err, ERR_INVALID, "the service name is too long");
    return NULL;
  }
  h->loop = loop;
  h->done = done;
  h->arg = arg;
  h->http_status = h->grpc_status = -1;
  h->question_len = write_question(h->question, service);
  h->io = (struct loop_io){.cb = on_event, .arg = h};
  h->fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (h->fd < 0 || (connect(h->fd, to, len) < 0 && errno != EINPROGRESS)) {
    err_errno(err, errno, "connect");
  } else if (make_session(h, authority) < 0) {
    err_set(err, ERR_MEMORY, "out of memory");
  } else if (loop_io_add(loop, &h->io, h->fd, EPOLLOUT, err) == 0) {
    return h;
  }
  h->loop = NULL;
  grpc_health_free(h);
  return NULL;
}

void grpc_health_free(struct grpc_health *h) {
  if (!h)
    return;
  if (h->loop)
    loop_io_remove(h->loop, &h->io);
  if (h->fd >= 0)
    close(h->fd);
  nghttp2_session_del(h->session);
  free(h);
}
