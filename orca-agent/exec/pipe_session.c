#include "orca-agent/exec/pipe_session.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/http/response.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "common/socket_address.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/exec/exec_request.h"
#include "orca-agent/replies.h"

#define PIECE ((size_t)32 << 10)
#define REFUSAL_MAX ((size_t)64 << 10)
#define CONNECT_TIMEOUT (10 * NS_PER_SEC)

enum kind { TO_PORT, FROM_PATH, TO_PATH };

struct pipe_session {
  struct pipe_sessions *all;
  struct pipe_session *next, *prev;
  enum kind kind;
  uint64_t id;
  struct bus_conn *conn;
  struct bus_call *call, *input;
  int fd;
  struct loop_io io;
  struct loop_timer timer; /* until it is connected */
  bool connected, eof, half_closed, over;
  struct http_response response; /* Docker's */
  struct buf refusal;            /* its body, unless the status is 200 */
  struct buf out;                /* for the socket */
  struct buf held;               /* one piece that waits for credit */
};

struct pipe_sessions {
  struct agent_context *agent;
  struct pipe_session *list;
  size_t count;
};

/* ---- life ---- */

static void session_free(struct pipe_session *s) {
  struct pipe_sessions *all = s->all;
  reply_error(&s->input, ERR_NOT_FOUND, "the connection was closed");
  loop_io_remove(all->agent->loop, &s->io);
  loop_timer_cancel(all->agent->loop, &s->timer);
  if (s->fd >= 0)
    close(s->fd);
  buf_free(&s->refusal);
  buf_free(&s->out);
  buf_free(&s->held);
  DLIST_REMOVE(all->list, s);
  all->count--;
  free(s);
}

static void fail(struct pipe_session *s, enum err_code code, const char *why) {
  reply_error(&s->call, code, "%s", why);
  session_free(s);
}

static void on_cancelled(void *arg) {
  session_free(arg);
}

/* ---- to the master ---- */

static int push(struct pipe_session *s, const uint8_t *data, size_t len, bool ended) {
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  ProtobufCBinaryData bytes = {len, (uint8_t *)(uintptr_t)data};
  if (ended)
    PB_SET(&out, exit_code, 0);
  else if (len)
    PB_SET(&out, out, bytes);
  else
    PB_SET(&out, started, true);
  return bus_push(s->call, NODE_ITEM(EXEC, .exec = &out));
}

static void update_events(struct pipe_session *s) {
  uint32_t events = (s->held.len || s->over ? 0u : (uint32_t)EPOLLIN) | (s->out.len || !s->connected ? (uint32_t)EPOLLOUT : 0u);
  if (loop_io_set(s->all->agent->loop, &s->io, s->fd, events, NULL) < 0)
    log_error("failed to add a container stream to epoll");
}

/* Returns false when the session has ended. */
static bool finish(struct pipe_session *s) {
  s->over = true;
  if (s->held.len || push(s, NULL, 0, true) == 1) {
    update_events(s);
    return true;
  }
  bus_reply(s->call, NULL);
  session_free(s);
  return false;
}

static void on_ready(void *arg) {
  struct pipe_session *s = arg;
  if (s->held.len && push(s, s->held.data, s->held.len, false) == 1)
    return;
  buf_reset(&s->held);
  if (s->over)
    finish(s);
  else
    update_events(s);
}

static void send_on(struct pipe_session *s, const uint8_t *data, size_t len) {
  if (len && push(s, data, len, false) == 1)
    buf_add(&s->held, data, len);
}

/* ---- Docker's answer ---- */

static void fail_with_refusal(struct pipe_session *s) {
  json_t *json = docker_parse_json(buf_str(&s->refusal), s->refusal.len);
  const char *message = json_text_or_null(json, "message");
  fail(s, docker_error_code(s->response.status, ERR_CONFLICT), message ? message : "Docker rejected the request and gave no reason");
  json_decref(json);
}

/* Returns false when the session has ended. */
static bool take_response(struct pipe_session *s, uint8_t *data, size_t len) {
  len = http_response_decode(&s->response, data, len);
  if (s->response.state == HTTP_RESPONSE_BAD || (s->response.status != 200 && buf_add(&s->refusal, data, len) < 0)) {
    fail(s, ERR_UNAVAILABLE, "invalid response from Docker");
    return false;
  }

  if (s->response.status == 200 && s->kind == FROM_PATH)
    send_on(s, data, len);
  return true;
}

/* Returns false when the session has ended. */
static bool on_end(struct pipe_session *s) {
  if (s->kind == TO_PORT)
    return finish(s);

  http_response_end(&s->response);
  if (s->response.status == 200 && s->response.state == HTTP_RESPONSE_DONE)
    return finish(s);

  if (s->response.status && s->response.status != 200)
    fail_with_refusal(s);
  else
    fail(s, ERR_UNAVAILABLE, "Docker closed the connection");
  return false;
}

/* ---- the socket ---- */

/* Input of an archive travels in chunks: its length is not known. */
static int add_input(struct pipe_session *s, const uint8_t *data, size_t len) {
  if (s->kind != TO_PATH)
    return buf_add(&s->out, data, len);
  if (len) {
    buf_printf(&s->out, "%zx\r\n", len);
    buf_add(&s->out, data, len);
    buf_add_str(&s->out, "\r\n");
  }
  if (s->eof)
    buf_add_str(&s->out, "0\r\n\r\n");
  return buf_failed(&s->out) ? -1 : 0;
}

static void input_taken(struct pipe_session *s) {
  if (s->eof && !s->half_closed && s->kind == TO_PORT) {
    s->half_closed = true;
    shutdown(s->fd, SHUT_WR);
  }
  reply_done(&s->input);
}

/* Returns false when the session has ended. */
static bool write_out(struct pipe_session *s) {
  if (!s->connected) {
    int error = 0;
    socklen_t size = sizeof error;
    char why[200];
    if (getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0 || error) {
      snprintf(why, sizeof why, "the container does not accept connections on that port: %s", strerror(error));
      fail(s, ERR_CONFLICT, why);
      return false;
    }
    s->connected = true;
    loop_timer_cancel(s->all->agent->loop, &s->timer);
    push(s, NULL, 0, false); /* the first item: there is credit */
  }
  if (buf_send(&s->out, s->fd) < 0) /* what the peer has said before it closed is still to be read */
    buf_reset(&s->out);
  if (!s->out.len)
    input_taken(s);
  return true;
}

static void on_io(void *arg, uint32_t events) {
  struct pipe_session *s = arg;
  static uint8_t piece[PIECE]; /* used only by the loop's thread */
  if ((events & (EPOLLOUT | EPOLLERR)) && !write_out(s))
    return;
  if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) && !s->held.len && !s->over) {
    ssize_t n = recv(s->fd, piece, sizeof piece, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
      update_events(s);
      return;
    }
    if (n <= 0) {
      if (!on_end(s))
        return;
    } else if (s->kind == TO_PORT) {
      send_on(s, piece, (size_t)n);
    } else if (!take_response(s, piece, (size_t)n)) {
      return;
    }
    if (buf_failed(&s->held)) {
      fail(s, ERR_MEMORY, "out of memory");
      return;
    }
  }
  update_events(s);
}

static void on_timeout(void *arg) {
  fail(arg, ERR_TIMEOUT, "the container is not responding on that port");
}

/* ---- opening ---- */

static int connect_port(struct pipe_session *s, const struct agent_instance *i, uint32_t port, struct err *err) {
  union socket_address to;
  if (!socket_address_set(&to, i->c.host_network ? s->all->agent->daemon->config.address : i->c.address, port))
    return err_set(err, ERR_INVALID, "%s has no IP address, or port %u is invalid", i->id, port);
  s->fd = socket(to.sa.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (s->fd < 0 || (connect(s->fd, &to.sa, socket_address_len(&to)) < 0 && errno != EINPROGRESS))
    return err_errno(err, errno, "%s port %u", i->id, port);
  loop_timer_in(s->all->agent->loop, &s->timer, CONNECT_TIMEOUT);
  return 0;
}

/* "/containers/ID/archive?path=…", or "/images/ID/get". */
static int write_url(const struct agent_context *agent, const struct agent_instance *i, const Node__StartExec *m, struct buf *to, struct err *err) {
  char escaped[3 * 4096 + 1];
  if (m->image) {
    /* A copy in the classic store has lost the manifest by which the receiver would recognise it. */
    char copy[IMAGE_ID_SIZE];
    buf_printf(to, "/images/%s/get",
               docker_engine(agent->docker)->containerd_store ? image_copies_find(files_dir(agent->files), m->image, copy) : m->image);
    return image_ref_is_id(m->image) ? 0 : err_set(err, ERR_INVALID, "an image ID is required");
  }
  if (*m->path != '/' || http_escape(m->path, escaped, sizeof escaped) < 0)
    return err_set(err, ERR_INVALID, "a container path must be absolute and at most 4096 bytes long");
  buf_printf(to, "/containers/%s/archive?path=%s", i->c.id, escaped);
  return 0;
}

/* HTTP/1.0 asks for the archive as it is, up to the end of the connection. */
static int connect_docker(struct pipe_session *s, const struct agent_instance *i, const Node__StartExec *m, struct err *err) {
  char api[DOCKER_API_PREFIX];
  docker_api_prefix(s->all->agent->docker, api);
  http_response_init(&s->response);
  buf_printf(&s->out, "%s %s", s->kind == TO_PATH ? "PUT" : "GET", api);
  if (write_url(s->all->agent, i, m, &s->out, err) < 0)
    return -1;
  buf_printf(&s->out, " HTTP/1.%d\r\nHost: docker\r\n%s\r\n", s->kind == TO_PATH,
             s->kind == TO_PATH ? "Content-Type: application/x-tar\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n" : "");
  s->fd = docker_connect(s->all->agent->daemon->config.docker, err);
  return s->fd < 0 ? -1 : 0;
}

static struct pipe_session *session_new(struct pipe_sessions *all) {
  struct pipe_session *s = all->count < PIPE_SESSIONS_MAX ? xcalloc(1, sizeof *s) : NULL;
  if (!s)
    return NULL;
  *s =
      (struct pipe_session){.all = all, .fd = -1, .refusal = BUF_INIT(REFUSAL_MAX), .out = BUF_INIT(EXEC_INPUT_MAX + 16384), .held = BUF_INIT(PIECE)};
  s->io = (struct loop_io){.cb = on_io, .arg = s};
  s->timer = (struct loop_timer){.cb = on_timeout, .arg = s};
  DLIST_PUSH(all->list, s);
  all->count++;
  return s;
}

bool pipe_session_wanted(const Node__StartExec *m) {
  return PB_GET(m, port, 0) || *PB_STR(m->path) || *PB_STR(m->image);
}

void pipe_session_start(struct pipe_sessions *pipes, struct bus_call *call, const Node__StartExec *m, const struct agent_instance *i) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  struct err err;
  struct pipe_session *s = PB_GET(m, session, 0) ? session_new(pipes) : NULL;
  if (!s) {
    reply_error(&call, ERR_BUSY, "node %s has reached the limit of %u open streams", pipes->agent->core->node, PIPE_SESSIONS_MAX);
    return;
  }
  s->kind = PB_GET(m, port, 0) ? TO_PORT : PB_GET(m, write, false) ? TO_PATH : FROM_PATH;
  s->id = m->session;
  s->conn = bus_call_conn(call);
  s->call = call;
  if ((s->kind == TO_PORT ? connect_port(s, i, m->port, &err) : connect_docker(s, i, m, &err)) < 0) {
    bus_fail(call, &err);
    session_free(s);
    return;
  }
  bus_answer_on(call, &ops, s);
  update_events(s);
}

bool pipe_session_input(struct pipe_sessions *pipes, struct bus_call *call, const Node__ExecInput *m) {
  struct pipe_session *s = pipes->list;
  while (s && (s->id != PB_GET(m, session, 0) || s->conn != bus_call_conn(call)))
    s = s->next;
  if (!s)
    return false;
  bool closes = PB_GET(m, eof, false);
  if (s->input || s->eof || s->over || s->kind == FROM_PATH || m->data.len > EXEC_INPUT_MAX) {
    reply_error(&call, ERR_CONFLICT, "the stream no longer accepts input");
    return true;
  }
  s->eof = closes;
  if (add_input(s, m->data.data, m->data.len) < 0) {
    reply_error(&call, ERR_MEMORY, "out of memory");
    return true;
  }
  reply_later(&s->input, call);
  if (s->connected && write_out(s))
    update_events(s);
  return true;
}

struct pipe_sessions *pipe_sessions_open(struct agent_context *agent) {
  struct pipe_sessions *all = xcalloc(1, sizeof *all);
  all->agent = agent;
  return all;
}

void pipe_sessions_close(struct pipe_sessions *pipes) {
  while (pipes && pipes->list)
    fail(pipes->list, ERR_UNAVAILABLE, "the agent was stopped");
  free(pipes);
}
