#include "orca-agent/builds/build_session.h"

#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/ignore.h"
#include "common/crypto/crypto.h"
#include "common/http/upgrade.h"
#include "common/list.h"
#include "orca-agent/builds/file_sync.h"
#include "orca-agent/builds/session_tunnel.h"
#include "orca-agent/docker/docker.h"

#define GET_SECRET "/moby.buildkit.secrets.v1.Secrets/GetSecret"
#define GET_LOGIN "/moby.filesync.v1.Auth/Credentials"
#define GET_FILES "/moby.filesync.v1.FileSync/DiffCopy"
#define CHECK "/grpc.health.v1.Health/Check"
#define QUESTION_MAX ((size_t)64 << 10)
#define OUT_HIGH ((size_t)256 << 10) /* files wait while so much is not sent yet */
#define OUT_MAX ((size_t)4 << 20)
#define FRAME 5u /* a message begins with whether it is compressed, and its length */
#define GRPC_NOT_FOUND "5"
#define GRPC_UNIMPLEMENTED "12"

static const char *const methods[] = {GET_FILES, GET_SECRET, GET_LOGIN, CHECK, NULL};

struct question { /* one call of Docker */
  char path[80];
  struct buf body;
  struct buf answer;
  size_t sent;
  bool wants_dockerfile; /* of GET_FILES; else the context */
  size_t paths;          /* how many it is limited to; 0: it wants all */
  bool wants_ignore_file;
  struct file_sync sync;
  struct question *next, *prev;
};

struct build_session {
  struct loop *loop;
  int fd;
  struct loop_io io;
  char id[BUILD_SESSION_ID_MAX];
  struct http_upgrade head;
  bool upgraded, told;
  nghttp2_session *http2;
  struct question *questions;
  struct buf out;
  char *docker_socket;
  struct session_tunnel *tunnel; /* NULL: the connection carries `out` as it is */
  struct buf wire;               /* `out` as the tunnel sends it */
  const Node__BuildImage *build;
  const struct context_index *context;
  void (*ready)(void *arg, const char *why);
  void *arg;
};

/* ---- messages ---- */

/* Field 1 of a message, a text: GetSecretRequest { string ID = 1; … }. false: it has none. */
static bool first_text(const struct buf *body, char out[256]) {
  if (body->len < FRAME + 2 || body->data[0] || body->data[FRAME] != (1 << 3 | 2))
    return false;
  size_t len = body->data[FRAME + 1];
  if (len > 127 || FRAME + 2 + len > body->len)
    return false;
  memcpy(out, body->data + FRAME + 2, len);
  out[len] = 0;
  return true;
}

static void begin_message(struct buf *to) {
  buf_add(to, (const uint8_t[FRAME]){0}, FRAME);
}

static void end_message(struct buf *to) {
  for (size_t i = 1, len = to->len - FRAME; i < FRAME && !buf_failed(to); i++)
    to->data[i] = (uint8_t)(len >> (8 * (FRAME - 1 - i)));
}

static void add_field(struct buf *to, unsigned number, const void *data, size_t len) {
  uint8_t head[8] = {(uint8_t)(number << 3 | 2)};
  size_t n = 1;
  for (size_t left = len; n < sizeof head; left >>= 7) {
    head[n++] = (uint8_t)((left & 127) | (left > 127 ? 128 : 0));
    if (left <= 127)
      break;
  }
  buf_add(to, head, n);
  buf_add(to, data, len);
}

static const Node__SecretValue *find_secret(const struct build_session *s, const char *name) {
  for (size_t i = 0; i < s->build->n_secrets; i++)
    if (strcmp(PB_STR(s->build->secrets[i]->name), name) == 0)
      return s->build->secrets[i];
  return NULL;
}

/* CredentialsResponse { string Username = 1; string Secret = 2; }; both are absent where there is no login. */
static void add_login(const struct build_session *s, const char *host, struct buf *to) {
  const char *wanted = strcmp(host, "registry-1.docker.io") == 0 ? "docker.io" : host;
  for (size_t i = 0; i < s->build->n_logins; i++) {
    const Node__RegistryLogin *login = s->build->logins[i];
    if (strcmp(PB_STR(login->host), wanted) != 0)
      continue;
    add_field(to, 1, PB_STR(login->username), strlen(PB_STR(login->username)));
    add_field(to, 2, PB_STR(login->password), strlen(PB_STR(login->password)));
  }
}

/* Fills the answer. Not "0": the status of an error. */
static const char *answer(const struct build_session *s, struct question *q) {
  char name[256];
  begin_message(&q->answer);
  if (strcmp(q->path, CHECK) == 0) {
    static const uint8_t serving[] = {1 << 3, 1}; /* HealthCheckResponse { ServingStatus status = 1; } */
    buf_add(&q->answer, serving, sizeof serving);
  } else if (strcmp(q->path, GET_LOGIN) == 0) {
    if (first_text(&q->body, name))
      add_login(s, name, &q->answer);
  } else if (strcmp(q->path, GET_SECRET) == 0) {
    const Node__SecretValue *secret = first_text(&q->body, name) ? find_secret(s, name) : NULL;
    if (!secret)
      return GRPC_NOT_FOUND;
    add_field(&q->answer, 1, secret->value.data, secret->value.len); /* GetSecretResponse { bytes data = 1; } */
  } else {
    return GRPC_UNIMPLEMENTED;
  }
  end_message(&q->answer);
  return "0";
}

/* ---- files ---- */

static bool is_for_files(const struct question *q) {
  return strcmp(q->path, GET_FILES) == 0;
}

/* BuildKit picks what it needs from more than it has asked for. It asks for the ignore file alone at first, which is worth the exception. */
static void choose_files(const struct context_index *context, struct question *q) {
  const struct context_file *ignore = context_index_find(context, IGNORE_FILE);
  if (q->wants_dockerfile)
    q->sync = (struct file_sync){.files = &context->dockerfile, .count = 1};
  else if (q->paths == 1 && q->wants_ignore_file && (!ignore || S_ISREG(ignore->mode)))
    q->sync = (struct file_sync){.files = ignore, .count = ignore != NULL};
  else
    q->sync = (struct file_sync){.files = context->files, .count = context->count};
}

static bool receive_packets(struct question *q) {
  size_t at = 0;
  for (size_t len; q->body.len - at >= FRAME; at += FRAME + len) {
    const uint8_t *frame = q->body.data + at;
    len = (size_t)frame[1] << 24 | (size_t)frame[2] << 16 | (size_t)frame[3] << 8 | frame[4];
    if (len > q->body.len - at - FRAME)
      break;
    if (frame[0] || !file_sync_receive(&q->sync, frame + FRAME, len))
      return false;
  }
  buf_consume(&q->body, at);
  return true;
}

/* Replaces the answer, which is sent, by the next packet, if there is one now. */
static void next_packet(struct question *q) {
  buf_reset(&q->answer);
  q->sent = 0;
  begin_message(&q->answer);
  if (file_sync_next(&q->sync, &q->answer))
    end_message(&q->answer);
  else
    q->sent = q->answer.len;
}

/* ---- callbacks of nghttp2 ---- */

#define FIELD(name_, value_, len_)                                                                                                                   \
  ((nghttp2_nv){.name = (uint8_t *)(uintptr_t)(name_), .value = (uint8_t *)(uintptr_t)(value_), .namelen = sizeof(name_) - 1, .valuelen = (len_)})
#define FIXED(name_, value_) FIELD(name_, value_, sizeof(value_) - 1)

static void question_free(struct build_session *s, struct question *q) {
  if (!q)
    return;
  DLIST_REMOVE(s->questions, q);
  buf_wipe(&q->answer);
  buf_free(&q->body);
  file_sync_fini(&q->sync);
  free(q);
}

static int on_begin(nghttp2_session *http2, const nghttp2_frame *frame, void *arg) {
  struct build_session *s = arg;
  if (frame->hd.type != NGHTTP2_HEADERS)
    return 0;
  struct question *q = xcalloc(1, sizeof *q);
  q->body = BUF_INIT(QUESTION_MAX);
  q->answer = BUF_INIT(OUT_MAX);
  DLIST_PUSH(s->questions, q);
  return nghttp2_session_set_stream_user_data(http2, frame->hd.stream_id, q) == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static bool is_text(const uint8_t *data, size_t len, const char *text) {
  return len == strlen(text) && memcmp(data, text, len) == 0;
}

static int on_header(nghttp2_session *http2, const nghttp2_frame *frame, const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len,
                     uint8_t flags, void *arg) {
  struct question *q = nghttp2_session_get_stream_user_data(http2, frame->hd.stream_id);
  (void)flags;
  (void)arg;
  if (!q)
    return 0;
  if (is_text(name, name_len, ":path") && value_len < sizeof q->path) {
    memcpy(q->path, value, value_len);
    q->path[value_len] = 0;
  } else if (is_text(name, name_len, "dir-name")) {
    q->wants_dockerfile = is_text(value, value_len, "dockerfile");
  } else if (is_text(name, name_len, "followpaths")) {
    q->paths++;
    q->wants_ignore_file = is_text(value, value_len, IGNORE_FILE);
  }
  return 0;
}

static int on_data(nghttp2_session *http2, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct question *q = nghttp2_session_get_stream_user_data(http2, id);
  (void)flags;
  (void)arg;
  if (!q)
    return 0;
  if (buf_add(&q->body, data, len) < 0)
    return NGHTTP2_ERR_CALLBACK_FAILURE;
  if (!is_for_files(q))
    return 0;
  if (!receive_packets(q))
    return nghttp2_submit_rst_stream(http2, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL) == 0 ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  return nghttp2_session_resume_data(http2, id) == NGHTTP2_ERR_NOMEM ? NGHTTP2_ERR_CALLBACK_FAILURE : 0; /* it need not have been waiting */
}

static ssize_t next_data(nghttp2_session *http2, int32_t id, uint8_t *to, size_t max, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  static const nghttp2_nv trailers[] = {FIXED("grpc-status", "0")};
  struct question *q = source->ptr;
  (void)arg;
  if (is_for_files(q) && q->sent == q->answer.len)
    next_packet(q);
  if (buf_failed(&q->answer))
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  size_t left = q->answer.len - q->sent, n = left < max ? left : max;
  if (!left)
    return NGHTTP2_ERR_DEFERRED;
  memcpy(to, q->answer.data + q->sent, n);
  q->sent += n;
  if (q->sent == q->answer.len && (!is_for_files(q) || q->sync.done)) {
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    if (nghttp2_submit_trailer(http2, id, trailers, 1) != 0)
      return NGHTTP2_ERR_CALLBACK_FAILURE;
  }
  return (ssize_t)n;
}

static int on_frame(nghttp2_session *http2, const nghttp2_frame *frame, void *arg) {
  const struct build_session *s = arg;
  struct question *q = nghttp2_session_get_stream_user_data(http2, frame->hd.stream_id);
  bool headers = frame->hd.type == NGHTTP2_HEADERS, last = (headers || frame->hd.type == NGHTTP2_DATA) && frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
  if (!q || !(is_for_files(q) ? headers && frame->headers.cat == NGHTTP2_HCAT_REQUEST : last)) /* files are a stream in both directions */
    return 0;
  if (is_for_files(q))
    choose_files(s->context, q);
  const char *status = is_for_files(q) ? "0" : answer(s, q);
  const nghttp2_nv good[] = {FIXED(":status", "200"), FIXED("content-type", "application/grpc")};
  const nghttp2_nv bad[] = {good[0], good[1], FIELD("grpc-status", status, strlen(status))};
  const nghttp2_data_provider provider = {.source.ptr = q, .read_callback = next_data};
  bool ok = strcmp(status, "0") == 0;
  return nghttp2_submit_response(http2, frame->hd.stream_id, ok ? good : bad, ok ? 2 : 3, ok ? &provider : NULL) == 0 ? 0
                                                                                                                      : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static int on_close(nghttp2_session *http2, int32_t id, uint32_t error, void *arg) {
  (void)error;
  question_free(arg, nghttp2_session_get_stream_user_data(http2, id));
  nghttp2_session_set_stream_user_data(http2, id, NULL);
  return 0;
}

/* ---- the connection ---- */

static void report_ready(struct build_session *s, const char *why) {
  bool first = !s->told;
  s->told = true;
  if (first)
    s->ready(s->arg, why);
}

/* The build says what is missing, should the session end before it. */
static void end(struct build_session *s, const char *why) {
  loop_io_remove(s->loop, &s->io);
  report_ready(s, why);
}

/* Returns 1 if there is more to send as soon as the socket takes it, and not only when the tunnel's window opens. */
static int send_through_tunnel(struct build_session *s) {
  if (session_tunnel_send(s->tunnel, &s->out, &s->wire, OUT_HIGH) < 0)
    return -1;

  bool stopped_early = s->wire.len >= OUT_HIGH;
  if (buf_send(&s->wire, s->fd) < 0)
    return -1;
  return stopped_early || s->wire.len || (s->out.len < OUT_HIGH && nghttp2_session_want_write(s->http2));
}

static int send_directly(struct build_session *s) {
  if (buf_send(&s->out, s->fd) < 0)
    return -1;
  return s->out.len || nghttp2_session_want_write(s->http2);
}

static int write_out(struct build_session *s) {
  const uint8_t *data;
  ssize_t n = 0;
  while (s->out.len < OUT_HIGH && (n = nghttp2_session_mem_send(s->http2, &data)) > 0)
    buf_add(&s->out, data, (size_t)n);
  if (n < 0 || buf_failed(&s->out))
    return -1;

  int more = s->tunnel ? send_through_tunnel(s) : send_directly(s);
  if (more < 0)
    return -1;
  return loop_io_change(s->loop, &s->io, (uint32_t)EPOLLIN | (more ? (uint32_t)EPOLLOUT : 0u), NULL);
}

static int open_tunnel(struct build_session *s) {
  struct err err;
  loop_io_remove(s->loop, &s->io);
  close(s->fd);
  buf_reset(&s->out);
  s->tunnel = session_tunnel_new(s->id, methods);

  s->fd = docker_connect(s->docker_socket, &err);
  if (s->fd < 0)
    return -1;
  return loop_io_add(s->loop, &s->io, s->fd, EPOLLIN | EPOLLOUT, &err);
}

/* BuildKit's first bytes show that it has accepted the session. */
static int take_from_tunnel(struct build_session *s, const uint8_t *data, size_t len) {
  AUTO_BUF struct buf plain = BUF_INIT(OUT_MAX);
  if (session_tunnel_receive(s->tunnel, data, len, &plain) < 0)
    return -1;
  if (!plain.len)
    return 0;

  if (!s->upgraded && nghttp2_submit_settings(s->http2, NGHTTP2_FLAG_NONE, NULL, 0) != 0)
    return -1;
  s->upgraded = true;
  return nghttp2_session_mem_recv(s->http2, plain.data, plain.len) < 0 ? -1 : 0;
}

static int take(struct build_session *s, const uint8_t *data, size_t len) {
  size_t used = 0;
  if (s->tunnel)
    return take_from_tunnel(s, data, len);

  if (!s->upgraded) {
    enum http_upgrade_state state = http_upgrade_feed(&s->head, data, len, &used);
    if (state == HTTP_UPGRADE_MORE)
      return 0;
    if (state == HTTP_UPGRADE_REFUSED)
      return open_tunnel(s);
    if (state != HTTP_UPGRADE_DONE)
      return -1;
    s->upgraded = true;
    if (nghttp2_submit_settings(s->http2, NGHTTP2_FLAG_NONE, NULL, 0) != 0)
      return -1;
  }
  return len == used || nghttp2_session_mem_recv(s->http2, data + used, len - used) >= 0 ? 0 : -1;
}

static void on_io(void *arg, uint32_t events) {
  struct build_session *s = arg;
  uint8_t data[16384];
  ssize_t n = events & (EPOLLIN | EPOLLHUP | EPOLLERR) ? recv(s->fd, data, sizeof data, MSG_DONTWAIT) : -1;
  bool failed = n == 0 || (n < 0 && events & (EPOLLHUP | EPOLLERR) && errno != EAGAIN) || (n > 0 && take(s, data, (size_t)n) < 0) || write_out(s) < 0;
  if (failed)
    end(s, "Docker rejected the BuildKit session: see `journalctl -u docker` on the node");
  else if (s->upgraded)
    report_ready(s, NULL);
}

static void make_http2(struct build_session *s) {
  nghttp2_session_callbacks *callbacks;
  if (nghttp2_session_callbacks_new(&callbacks) != 0)
    out_of_memory();
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
  if (nghttp2_session_server_new(&s->http2, callbacks, s) != 0)
    out_of_memory();
  nghttp2_session_callbacks_del(callbacks);
}

struct build_session *build_session_open(struct loop *loop, const char *docker_socket, const char *api, const Node__BuildImage *build,
                                         const struct context_index *context, void (*ready)(void *arg, const char *why), void *arg, struct err *err) {
  struct build_session *s = xcalloc(1, sizeof *s);
  *s = (struct build_session){.loop = loop, .fd = -1, .out = BUF_INIT(OUT_MAX), .build = build, .context = context, .ready = ready, .arg = arg};
  s->io = (struct loop_io){.cb = on_io, .arg = s};
  s->docker_socket = xstrdup(docker_socket);
  s->wire = BUF_INIT(OUT_MAX);
  http_upgrade_init(&s->head);
  int rc = crypto_random_id(s->id, sizeof s->id - 1, err);
  make_http2(s);
  /* Of sessions with the same shared key, BuildKit would take files with equal sizes and times for the same. */
  buf_printf(&s->out,
             "POST %s/session HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 0\r\n"
             "X-Docker-Expose-Session-Uuid: %s\r\nX-Docker-Expose-Session-Sharedkey: %s\r\nX-Docker-Expose-Session-Name: orca\r\n",
             api, s->id, s->id);
  for (const char *const *method = methods; *method; method++)
    buf_printf(&s->out, "X-Docker-Expose-Session-Grpc-Method: %s\r\n", *method);
  buf_add_str(&s->out, "\r\n");
  if (rc == 0 && (s->fd = docker_connect(docker_socket, err)) >= 0 && loop_io_add(loop, &s->io, s->fd, EPOLLIN | EPOLLOUT, err) == 0)
    return s;
  build_session_close(s);
  return NULL;
}

const char *build_session_id(const struct build_session *s) {
  return s->id;
}

void build_session_close(struct build_session *s) {
  if (!s)
    return;
  loop_io_remove(s->loop, &s->io);
  if (s->fd >= 0)
    close(s->fd);
  nghttp2_session_del(s->http2);
  while (s->questions)
    question_free(s, s->questions);
  session_tunnel_free(s->tunnel);
  buf_wipe(&s->wire);
  buf_wipe(&s->out);
  free(s->docker_socket);
  http_upgrade_fini(&s->head);
  free(s);
}
