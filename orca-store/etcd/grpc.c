#include "orca-store/etcd/grpc.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/bus/pb.h"

#define WINDOW (16 << 20) /* bytes in flight of a call, and of all */
#define AGAIN (250 * NS_PER_MS)
#define PING_EVERY (5 * NS_PER_SEC)
#define SILENT_MAX (15 * NS_PER_SEC) /* then the connection is given up */
#define READ_SIZE 65536

struct grpc_call {
  struct grpc *g;
  int32_t id;
  struct grpc_call_ops ops;
  void *arg;
  struct buf out, in;
  bool last_sent; /* no message follows */
  int status;     /* -1: none yet */
  char why[256];
  struct grpc_call *next, *prev;
};

struct grpc {
  struct grpc_options o;
  size_t endpoint; /* the current one */
  int fd;
  bool connecting, up, running; /* running: in a callback of nghttp2 */
  struct loop_io io;
  struct loop_timer timer;
  nghttp2_session *session;
  SSL_CTX *tls;
  SSL *ssl;
  struct buf out;
  int64_t heard;
  char host[300];
  struct grpc_call *calls;
};

static void connect_next(struct grpc *g);

/* ---- calls ---- */

static void unlink_call(struct grpc_call *call) {
  if (call->prev)
    call->prev->next = call->next;
  else
    call->g->calls = call->next;
  if (call->next)
    call->next->prev = call->prev;
}

static void free_call(struct grpc_call *call) {
  unlink_call(call);
  buf_free(&call->out);
  buf_free(&call->in);
  free(call);
}

static void end_call(struct grpc_call *call, int status, const char *why) {
  char copy[sizeof call->why];
  snprintf(copy, sizeof copy, "%s", why);
  void (*ended)(void *, int, const char *) = call->ops.ended;
  void *arg = call->arg;
  free_call(call);
  ended(arg, status, copy);
}

/* ---- the connection ---- */

static void again(struct grpc *g, int64_t delay) {
  loop_timer_in(g->o.loop, &g->timer, delay);
}

static void disconnect(struct grpc *g, const char *why) {
  char copy[256];
  snprintf(copy, sizeof copy, "%s", why);
  bool was_up = g->up;
  g->up = g->connecting = false;
  loop_io_remove(g->o.loop, &g->io);
  if (g->ssl)
    SSL_free(g->ssl);
  g->ssl = NULL;
  if (g->fd >= 0)
    close(g->fd);
  g->fd = -1;
  if (g->session)
    nghttp2_session_del(g->session);
  g->session = NULL;
  buf_free(&g->out);
  while (g->calls)
    end_call(g->calls, GRPC_UNAVAILABLE, copy);
  g->endpoint = (g->endpoint + 1) % g->o.endpoint_count;
  again(g, AGAIN);
  g->o.down(g->o.arg, was_up ? copy : why);
}

/* Bytes that were written; 0: later; -1: the connection has failed. */
static ssize_t write_some(struct grpc *g, const uint8_t *data, size_t len) {
  if (!g->ssl) {
    ssize_t n = send(g->fd, data, len, MSG_NOSIGNAL);
    return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : n;
  }
  int n = SSL_write(g->ssl, data, len > INT32_MAX ? INT32_MAX : (int)len), error = n > 0 ? 0 : SSL_get_error(g->ssl, n);
  return n > 0 ? n : error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

static ssize_t read_some(struct grpc *g, uint8_t *data, size_t size) {
  if (!g->ssl) {
    ssize_t n = recv(g->fd, data, size, 0);
    return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : n == 0 ? -1 : n;
  }
  int n = SSL_read(g->ssl, data, (int)size), error = n > 0 ? 0 : SSL_get_error(g->ssl, n);
  return n > 0 ? n : error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

/* Sends what nghttp2 has to say. -1: the connection has failed. */
static int flush(struct grpc *g) {
  const uint8_t *data;
  ssize_t n = 0;
  struct err err;
  while (g->out.len < WINDOW && (n = nghttp2_session_mem_send(g->session, &data)) > 0)
    buf_add(&g->out, data, (size_t)n);
  while (g->out.len && (n = write_some(g, g->out.data, g->out.len)) > 0)
    buf_consume(&g->out, (size_t)n);
  if (g->out.len && n < 0)
    return -1;
  return loop_io_change(g->o.loop, &g->io, EPOLLIN | (g->out.len && (!g->ssl || SSL_want_write(g->ssl)) ? EPOLLOUT : 0), &err);
}

static void flush_or_fail(struct grpc *g) {
  if (!g->running && g->up && flush(g) < 0)
    disconnect(g, "the connection was closed");
}

/* ---- callbacks of nghttp2 ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len, const uint8_t *value,
                     size_t value_len, uint8_t flags, void *arg) {
  struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
  char text[sizeof call->why];
  (void)flags, (void)arg;
  if (!call)
    return 0;
  snprintf(text, sizeof text, "%.*s", (int)(value_len < sizeof text ? value_len : sizeof text - 1), (const char *)value);
  if (name_len == 11 && memcmp(name, "grpc-status", 11) == 0)
    call->status = atoi(text);
  else if (name_len == 12 && memcmp(name, "grpc-message", 12) == 0)
    memcpy(call->why, text, sizeof text);
  return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct grpc_call *call = nghttp2_session_get_stream_user_data(session, id);
  (void)flags, (void)arg;
  if (!call)
    return 0;
  if (buf_failed(&call->in))
    return 0;
  if (buf_add(&call->in, data, len) < 0) {
    snprintf(call->why, sizeof call->why, "a response is larger than %zu MiB", GRPC_MESSAGE_MAX >> 20);
    return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL) == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }
  while (call->in.len >= 5) { /* whether it is compressed, which is never asked for; its length */
    const uint8_t *head = call->in.data;
    size_t size = (size_t)head[1] << 24 | (size_t)head[2] << 16 | (size_t)head[3] << 8 | head[4];
    if (call->in.len < size + 5)
      break;
    call->ops.message(call->arg, call->in.data + 5, size);
    if (nghttp2_session_get_stream_user_data(session, id) != call) /* cancelled meanwhile */
      return 0;
    buf_consume(&call->in, size + 5);
  }
  return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg) {
  struct grpc_call *call = nghttp2_session_get_stream_user_data(session, id);
  (void)arg;
  if (call && buf_failed(&call->in))
    call->status = GRPC_TOO_LARGE;
  if (call)
    end_call(call, call->status >= 0 ? call->status : GRPC_UNAVAILABLE, *call->why ? call->why : error ? nghttp2_http2_strerror(error) : "");
  return 0;
}

static ssize_t next_data(nghttp2_session *session, int32_t id, uint8_t *to, size_t size, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct grpc_call *call = nghttp2_session_get_stream_user_data(session, id);
  size_t n = call && call->out.len < size ? call->out.len : size;
  (void)source, (void)arg;
  if (!call) /* cancelled */
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  n = call->out.len < n ? call->out.len : n;
  if (!n && !call->last_sent)
    return NGHTTP2_ERR_DEFERRED;
  if (n)
    memcpy(to, call->out.data, n);
  buf_consume(&call->out, n);
  if (!call->out.len && call->last_sent)
    *flags |= NGHTTP2_DATA_FLAG_EOF;
  return (ssize_t)n;
}

/* ---- connecting ---- */

static int new_session(struct grpc *g) {
  nghttp2_session_callbacks *callbacks;
  const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW}, {NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    return -1;
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
  int rc = nghttp2_session_client_new(&g->session, callbacks, g);
  nghttp2_session_callbacks_del(callbacks);
  return rc != 0 || nghttp2_submit_settings(g->session, NGHTTP2_FLAG_NONE, settings, 2) != 0 ||
                 nghttp2_session_set_local_window_size(g->session, NGHTTP2_FLAG_NONE, 0, WINDOW) != 0
             ? -1
             : 0;
}

static void on_connected(struct grpc *g) {
  int error = 0;
  socklen_t len = sizeof error;
  char text[96];
  g->connecting = false;
  if (getsockopt(g->fd, SOL_SOCKET, SO_ERROR, &error, &len) < 0 || error) {
    disconnect(g, strerror_r(error, text, sizeof text));
    return;
  }
  if (new_session(g) < 0) {
    disconnect(g, "out of memory");
    return;
  }
  g->up = true;
  g->heard = loop_now(g->o.loop);
  again(g, PING_EVERY);
  flush_or_fail(g);
  if (g->up)
    g->o.up(g->o.arg);
}

static void on_event(void *arg, uint32_t events) {
  struct grpc *g = arg;
  uint8_t data[READ_SIZE];
  ssize_t n = 0;
  if (g->connecting) {
    on_connected(g);
    return;
  }
  while (events & (EPOLLIN | EPOLLHUP | EPOLLERR) && (n = read_some(g, data, sizeof data)) > 0) {
    g->heard = loop_now(g->o.loop);
    g->running = true;
    ssize_t rc = nghttp2_session_mem_recv(g->session, data, (size_t)n);
    g->running = false;
    if (rc < 0) {
      disconnect(g, nghttp2_strerror((int)rc));
      return;
    }
  }
  if (n < 0 || flush(g) < 0)
    disconnect(g, g->ssl && ERR_peek_error() ? ERR_reason_error_string(ERR_peek_error()) : "the connection was closed");
}

static void on_timer(void *arg) {
  struct grpc *g = arg;
  if (!g->up) {
    if (g->connecting)
      disconnect(g, "the connection timed out after 5 s");
    else
      connect_next(g);
    return;
  }
  if (loop_now(g->o.loop) - g->heard > SILENT_MAX) {
    disconnect(g, "no response for 15 s");
    return;
  }
  nghttp2_submit_ping(g->session, NGHTTP2_FLAG_NONE, NULL);
  again(g, PING_EVERY);
  flush_or_fail(g);
}

static int start_tls(struct grpc *g, const char *host) {
  static const uint8_t h2[] = {2, 'h', '2'};
  if (!(g->ssl = SSL_new(g->tls)) || SSL_set_fd(g->ssl, g->fd) != 1 || SSL_set_alpn_protos(g->ssl, h2, sizeof h2) != 0)
    return -1;
  bool address = strspn(host, "0123456789.") == strlen(host) || strchr(host, ':');
  if (address ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(g->ssl), host) != 1
              : SSL_set1_host(g->ssl, host) != 1 || SSL_set_tlsext_host_name(g->ssl, (char *)(uintptr_t)host) != 1)
    return -1;
  SSL_set_connect_state(g->ssl);
  return 0;
}

static void connect_next(struct grpc *g) {
  const char *url = g->o.endpoints[g->endpoint], *at = strstr(url, "://") + 3, *colon = strrchr(at, ':');
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
  char host[256];
  struct err err;
  bool brackets = *at == '[';
  snprintf(g->host, sizeof g->host, "%.290s", at);
  snprintf(host, sizeof host, "%.*s", (int)(colon - at) - 2 * brackets, at + brackets);
  int rc = getaddrinfo(host, colon + 1, &hints, &found), on = 1;
  g->fd = rc == 0 ? socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
  bool failed = g->fd < 0 || (connect(g->fd, found->ai_addr, found->ai_addrlen) < 0 && errno != EINPROGRESS);
  if (rc == 0)
    freeaddrinfo(found);
  if (!failed)
    setsockopt(g->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  g->connecting = true;
  if (failed || (strncmp(url, "https:", 6) == 0 && start_tls(g, host) < 0) || loop_io_add(g->o.loop, &g->io, g->fd, EPOLLOUT, &err) < 0)
    disconnect(g, rc ? gai_strerror(rc) : "failed to connect");
  else
    again(g, PING_EVERY);
}

static int load_tls(struct grpc *g, struct err *err) {
  const struct grpc_options *o = &g->o;
  if (!(g->tls = SSL_CTX_new(TLS_client_method())))
    return err_set(err, ERR_MEMORY, "out of memory for TLS");
  SSL_CTX_set_min_proto_version(g->tls, TLS1_2_VERSION);
  SSL_CTX_set_mode(g->tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_verify(g->tls, SSL_VERIFY_PEER, NULL);
  if ((*o->ca ? SSL_CTX_load_verify_file(g->tls, o->ca) : SSL_CTX_set_default_verify_paths(g->tls)) != 1)
    return err_set(err, ERR_INVALID, "[store] ca: %s is not a certificate", o->ca);
  if (*o->cert && (SSL_CTX_use_certificate_chain_file(g->tls, o->cert) != 1 || SSL_CTX_use_PrivateKey_file(g->tls, o->key, SSL_FILETYPE_PEM) != 1))
    return err_set(err, ERR_INVALID, "[store] cert and key: %s and %s are not a valid key pair", o->cert, o->key);
  return 0;
}

struct grpc *grpc_new(const struct grpc_options *options, struct err *err) {
  struct grpc *g = xcalloc(1, sizeof *g);
  *g = (struct grpc){.o = *options, .fd = -1, .out = BUF_INIT(GRPC_MESSAGE_MAX)};
  g->io = (struct loop_io){.cb = on_event, .arg = g, .fd = -1};
  g->timer = (struct loop_timer){.cb = on_timer, .arg = g};
  if (load_tls(g, err) == 0) {
    loop_timer_in(g->o.loop, &g->timer, 0);
    return g;
  }
  SSL_CTX_free(g->tls);
  free(g);
  return NULL;
}

void grpc_free(struct grpc *g) {
  if (!g)
    return;
  while (g->calls)
    free_call(g->calls);
  loop_io_remove(g->o.loop, &g->io);
  loop_timer_cancel(g->o.loop, &g->timer);
  if (g->session)
    nghttp2_session_del(g->session);
  if (g->ssl)
    SSL_free(g->ssl);
  SSL_CTX_free(g->tls);
  if (g->fd >= 0)
    close(g->fd);
  buf_free(&g->out);
  free(g);
}

bool grpc_is_up(const struct grpc *g) {
  return g->up;
}

/* ---- from outside ---- */

static int add_message(struct grpc_call *call, const ProtobufCMessage *message) {
  size_t len = protobuf_c_message_get_packed_size(message);
  const uint8_t head[5] = {0, (uint8_t)(len >> 24), (uint8_t)(len >> 16), (uint8_t)(len >> 8), (uint8_t)len};
  return buf_add(&call->out, head, sizeof head) < 0 ? -1 : pb_pack(message, &call->out);
}

#define HEADER(name_, value_)                                                                                                                        \
  { (uint8_t *)(uintptr_t)(name_), (uint8_t *)(uintptr_t)(value_), strlen(name_), strlen(value_), NGHTTP2_NV_FLAG_NONE }

struct grpc_call *grpc_start(struct grpc *g, const char *path, const ProtobufCMessage *request, bool more, const struct grpc_call_ops *ops,
                             void *arg) {
  struct grpc_call *call = g->up ? xcalloc(1, sizeof *call) : NULL;
  if (!call)
    return NULL;
  *call = (struct grpc_call){.g = g, .ops = *ops, .arg = arg, .last_sent = !more, .status = -1, .next = g->calls};
  call->out = call->in = BUF_INIT(GRPC_MESSAGE_MAX);
  if (g->calls)
    g->calls->prev = call;
  g->calls = call;
  const nghttp2_nv headers[] = {HEADER(":method", "POST"),     HEADER(":scheme", g->ssl ? "https" : "http"), HEADER(":path", path),
                                HEADER(":authority", g->host), HEADER("content-type", "application/grpc"),   HEADER("te", "trailers")};
  const nghttp2_data_provider body = {.read_callback = next_data};
  if (add_message(call, request) == 0)
    call->id = nghttp2_submit_request(g->session, NULL, headers, sizeof headers / sizeof *headers, &body, call);
  if (call->id <= 0) {
    free_call(call);
    return NULL;
  }
  /* Sent at the next turn: a failure must not end the call before its owner has it. */
  struct err err;
  loop_io_change(g->o.loop, &g->io, EPOLLIN | EPOLLOUT, &err);
  return call;
}

int grpc_send(struct grpc_call *call, const ProtobufCMessage *message) {
  struct err err;
  if (add_message(call, message) < 0)
    return -1;
  nghttp2_session_resume_data(call->g->session, call->id);
  return loop_io_change(call->g->o.loop, &call->g->io, EPOLLIN | EPOLLOUT, &err);
}

void grpc_cancel(struct grpc_call *call) {
  struct err err;
  if (!call)
    return;
  struct grpc *g = call->g;
  if (g->session) {
    nghttp2_session_set_stream_user_data(g->session, call->id, NULL);
    nghttp2_submit_rst_stream(g->session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_CANCEL);
  }
  free_call(call);
  if (g->up)
    loop_io_change(g->o.loop, &g->io, EPOLLIN | EPOLLOUT, &err);
}
