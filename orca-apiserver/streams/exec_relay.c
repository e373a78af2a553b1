#include "orca-apiserver/streams/exec_relay.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "common/spec/rules/spec_options.h"
#include "common/text_elide.h"
#include "common/ws/exec_wire.h"
#include "common/ws/ws.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/streams/attach_target.h"

#define SESSIONS_MAX 128u
#define SESSIONS_PER_TOKEN 32u
#define QUEUE_HIGH ((size_t)256 << 10) /* buffered output for the client above which the agent's stream is paused */
#define QUEUE_LOW ((size_t)64 << 10)
#define TICK NS_PER_SEC
#define START_POLL (20 * NS_PER_MS)
#define PING_TICKS 15u
#define SILENT_TICKS 50u /* without a sign of the client: it has disconnected */
#define CLOSING_TICKS 5u /* time for the client's close message after all output is written */
#define INPUT_TIMEOUT 0  /* no timeout: a command may read its input slowly */

struct exec_relay {
  struct api *api;
  struct api_request *request;
  struct api_socket *socket;
  int fd;
  struct loop_io io;
  struct loop_timer tick;
  struct ws *ws;
  struct bus_call *stream, *input;
  Node__StartExec *start;
  char project[64], service[64], instance[INSTANCE_ID_MAX], node[64], command[160];
  uint64_t session, heard;
  int64_t began;
  unsigned silent, ticks, closing; /* closing: ticks since all output was written, plus one */
  bool started, deaf;              /* deaf: the command accepts no more input */

  /* Of a one-off container: */
  char task[64];     /* "": the session is no attachment, or the task is another client's */
  uint64_t task_mod; /* of its record */
  struct loop_timer start_poll;
  char waiting[sizeof((struct attach_target *)0)->waiting]; /* the last reason that the client got */

  LIST_ENTRY(exec_relay) link;
};

static void update_client_io(struct exec_relay *x);

/* ---- history ---- */

/* A forwarded port has a session for each connection: the history does not have those. */
static void record_event(const struct exec_relay *x, const char *kind, const char *what) {
  struct storec_txn *txn = x->api->store_connected && !x->start->port ? storec_txn_new() : NULL;
  log_info(kind, "instance", x->instance, "node", x->node, "actor", x->request->who.name, "command", x->command, "what", what);
  if (!txn)
    return;
  api_service_event(x->api, txn, x->request, kind, x->project, x->service, "%s: %.100s%s%s", x->instance, x->command, *what ? ": " : "", what);
  api_commit(x->api, txn, api_ignore_commit, NULL);
}

/* ---- life cycle ---- */

struct exec_relay *exec_relay_new(struct api_request *r, const char *project, const char *service, const char *instance, const char *node,
                                  Node__StartExec *start, struct err *err) {
  struct api *api = r->api;
  size_t same = 0, all = 0;
  for (const struct exec_relay *one = LIST_FIRST(&api->execs); one; one = LIST_NEXT(one, link)) {
    same += strcmp(one->request->who.token_id, r->who.token_id) == 0;
    all++;
  }
  struct exec_relay *x = NULL;
  uint64_t session = 0;
  if (all >= SESSIONS_MAX || same >= SESSIONS_PER_TOKEN)
    err_set(err, ERR_BUSY, "too many exec sessions are open");
  else if (crypto_random(&session, sizeof session, err) == 0)
    x = xcalloc(1, sizeof *x);
  if (!x) {
    pb_free(start);
    return NULL;
  }
  x->api = api;
  x->request = api_request_ref(r);
  x->fd = -1;
  x->start = start;
  x->session = session ? session : 1;
  snprintf(x->project, sizeof x->project, "%s", project);
  snprintf(x->service, sizeof x->service, "%s", service);
  snprintf(x->instance, sizeof x->instance, "%s", instance);
  snprintf(x->node, sizeof x->node, "%s", node);
  if (start->port)
    snprintf(x->command, sizeof x->command, "port %u", start->port);
  else if (start->attach)
    snprintf(x->command, sizeof x->command, "one-off container");
  else if (start->path)
    snprintf(x->command, sizeof x->command, "copies files %s %.100s", start->write ? "to" : "from", start->path);
  else
    snprintf(x->command, sizeof x->command, "%.100s", start->argv[0]);
  LIST_INSERT_HEAD(&api->execs, x, link);
  return x;
}

struct exec_relay *exec_relay_attach(struct api_request *r, const Model__Revision *task, uint64_t mod, struct err *err) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", task->project, task->name);
  Node__StartExec *start = pb_new(&node__start_exec__descriptor);
  PB_SET(start, attach, true);
  PB_SET(start, stdin, spec_options(task->spec)->stdin_open);
  PB_SET(start, tty, spec_options(task->spec)->tty);

  struct exec_relay *x = exec_relay_new(r, task->project, PB_STR(task->one_off->source), id, "", start, err);
  if (!x)
    return NULL;

  snprintf(x->task, sizeof x->task, "%s", task->name);
  x->task_mod = mod;
  return x;
}

const char *exec_relay_command(const struct exec_relay *relay) {
  return relay->command;
}

/* If this fails, the agent still stops the container, and the controller of one-offs deletes the task. */
static void release_task(struct exec_relay *x) {
  loop_timer_cancel(x->api->loop, &x->start_poll);
  if (*x->task && x->api->store_connected) {
    struct storec_txn *txn = storec_txn_new();
    api_job_purge(&x->api->cache, x->project, x->task, x->task_mod, txn);
    api_commit(x->api, txn, api_ignore_commit, NULL);
  }
  *x->task = 0;
}

static void relay_free(struct exec_relay *x) {
  release_task(x);
  bus_call_cancel(x->stream);
  bus_call_cancel(x->input);
  if (x->io.active)
    loop_io_remove(x->api->loop, &x->io);
  loop_timer_cancel(x->api->loop, &x->tick);
  ws_free(x->ws);
  if (x->socket)
    api_socket_close(x->socket);
  LIST_REMOVE(x, link);
  pb_free(x->start);
  api_request_unref(x->request);
  free(x);
}

static void send_control(struct exec_relay *x, const struct exec_control *control) {
  struct buf b = BUF_INIT(4096);
  exec_control_write(control, &b);
  if (buf_failed(&b) || ws_send(x->ws, b.data, b.len) < 0)
    log_warn("failed to send the exit status to an exec client", "instance", x->instance);
  buf_free(&b);
}

/* Call it when the final message is queued: waits until it is written and the client has closed. */
static void finish(struct exec_relay *x, enum ws_code code, const char *reason, const char *what) {
  if (x->closing)
    return;
  x->closing = 1;
  bus_call_cancel(x->stream);
  bus_call_cancel(x->input);
  x->stream = x->input = NULL;
  ws_close(x->ws, code, reason);
  ws_resume(x->ws);
  record_event(x, "exec.ended", what);
  release_task(x);
}

static void fail(struct exec_relay *x, enum ws_code close_code, enum err_code code, const char *why) {
  struct exec_control control = {.kind = EXEC_ERROR};
  if (x->closing)
    return;
  text_format_elided(control.text, sizeof control.text, "%s", why);
  if (!pb_utf8_valid(control.text, strlen(control.text)))
    snprintf(control.text, sizeof control.text, "failed with an error message that is not valid UTF-8");
  snprintf(control.code, sizeof control.code, "%s", err_code_text(code));
  send_control(x, &control);
  finish(x, close_code, err_code_text(code), why);
}

/* ---- from the agent ---- */

static void send_output(struct exec_relay *x, enum exec_channel channel, const uint8_t *data, size_t len) {
  static uint8_t message[EXEC_MESSAGE_MAX]; /* used only by the loop's thread */
  while (len) {
    size_t n = len < sizeof message - 1 ? len : sizeof message - 1;
    message[0] = (uint8_t)channel;
    memcpy(message + 1, data, n);
    if (ws_send(x->ws, message, n + 1) < 0) {
      fail(x, WS_INTERNAL, ERR_MEMORY, "out of memory");
      return;
    }
    data += n;
    len -= n;
  }
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct exec_relay *x = arg;
  struct err err;
  Node__Item *item = (Node__Item *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (!item || item->body_case != NODE__ITEM__BODY_EXEC) {
    fail(x, WS_INTERNAL, ERR_INTERNAL, "the agent sent an invalid response");
  } else {
    const Node__ExecOutput *out = item->exec;
    if (out->started && !x->started) {
      x->started = true;
      send_control(x, &(struct exec_control){.kind = EXEC_STARTED});
    }
    send_output(x, EXEC_STDOUT, out->out.data, out->out.len);
    send_output(x, EXEC_STDERR, out->err.data, out->err.len);
    if (out->has_exit_code) {
      char what[64];
      int64_t ms = (loop_now(x->api->loop) - x->began) / NS_PER_MS;
      snprintf(what, sizeof what, "exit code %d after %" PRId64 ".%03" PRId64 " s", out->exit_code, ms / 1000, ms % 1000);
      send_control(x, &(struct exec_control){.kind = EXEC_EXIT, .exit_code = out->exit_code});
      finish(x, WS_GOOD, "", what);
    }
  }
  pb_free(item);
  update_client_io(x);
}

static void on_stream_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct exec_relay *x = arg;
  x->stream = NULL;
  fail(x, WS_INTERNAL, ERR_INTERNAL, "the agent did not report an exit status");
  update_client_io(x);
}

static void on_stream_failed(void *arg, const struct err *why) {
  struct exec_relay *x = arg;
  char text[512];
  x->stream = NULL;
  if (why->code == ERR_CONFLICT) /* another client is attached */
    *x->task = 0;
  if (why->code == ERR_UNAVAILABLE || why->code == ERR_TIMEOUT)
    text_format_elided(text, sizeof text, "lost the connection to the agent on node %s: %s", x->node, why->msg);
  else
    text_format_elided(text, sizeof text, "%s", why->msg);
  fail(x, why->code == ERR_UNAVAILABLE ? WS_GOING_AWAY : WS_INTERNAL, why->code, text);
  update_client_io(x);
}

/* ---- to the agent ---- */

static void on_input_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct exec_relay *x = arg;
  x->input = NULL;
  ws_resume(x->ws);
  update_client_io(x);
}

static void on_input_failed(void *arg, const struct err *why) {
  (void)why; /* the stream reports the result */
  struct exec_relay *x = arg;
  x->input = NULL;
  x->deaf = true;
  ws_resume(x->ws);
  update_client_io(x);
}

static void send_input(struct exec_relay *x, Node__ExecInput *m) {
  static const struct bus_call_ops ops = {.done = on_input_done, .failed = on_input_failed};
  struct bus_conn *conn = x->stream && !x->deaf ? gateway_agent(x->api->gateway, x->node) : NULL;
  if (!conn)
    return;
  PB_SET(m, session, x->session);
  x->input = bus_call(conn, NODE_CALL(EXEC_INPUT, exec_input, m), INPUT_TIMEOUT, &ops, x);
  ws_hold(x->ws);
}

static void on_message(void *arg, const uint8_t *data, size_t len) {
  struct exec_relay *x = arg;
  Node__ExecInput input = NODE__EXEC_INPUT__INIT;
  struct exec_control control;
  if (x->closing)
    return;
  if (x->start->attach && !x->started) {
    fail(x, WS_POLICY, ERR_INVALID, "the container has not started: wait for {\"started\":true} before sending messages");
    return;
  }
  if (len && data[0] == EXEC_STDIN && PB_GET(x->start, stdin, false)) {
    ProtobufCBinaryData bytes = {len - 1, (uint8_t *)(uintptr_t)data + 1};
    PB_SET(&input, data, bytes);
    if (len > 1)
      send_input(x, &input);
    return;
  }
  if (!len || data[0] != EXEC_CONTROL || !exec_control_parse(data + 1, len - 1, &control) ||
      (control.kind != EXEC_RESIZE && control.kind != EXEC_EOF)) {
    fail(x, WS_POLICY, ERR_INVALID, len && data[0] == EXEC_STDIN ? "input requires ?stdin=true" : "invalid message for protocol " EXEC_PROTOCOL);
    return;
  }
  if (control.kind == EXEC_EOF) {
    PB_SET(&input, eof, true);
  } else {
    PB_SET(&input, rows, control.rows);
    PB_SET(&input, cols, control.cols);
  }
  send_input(x, &input);
}

/* ---- the socket ---- */

static ssize_t on_read(void *arg, uint8_t *to, size_t len) {
  return recv(((struct exec_relay *)arg)->fd, to, len, 0);
}

static ssize_t on_write(void *arg, const uint8_t *data, size_t len) {
  return send(((struct exec_relay *)arg)->fd, data, len, MSG_NOSIGNAL);
}

/* Call it after each event: writes queued data and updates the events to wait for. May free x. */
static void update_client_io(struct exec_relay *x) {
  if (!ws_write(x->ws)) {
    if (!x->closing)
      record_event(x, "exec.ended", "the client disconnected");
    relay_free(x);
    return;
  }
  size_t queued = ws_queued(x->ws);
  if (x->stream && queued > QUEUE_HIGH)
    bus_call_hold(x->stream);
  else if (x->stream && queued < QUEUE_LOW)
    bus_call_resume(x->stream);
  uint32_t events = EPOLLRDHUP | (ws_wants_read(x->ws) ? (uint32_t)EPOLLIN : 0u) | (ws_wants_write(x->ws) ? (uint32_t)EPOLLOUT : 0u);
  struct err err;
  if (events != x->io.events && loop_io_change(x->api->loop, &x->io, events, &err) < 0)
    log_error("failed to add an exec client to epoll", "error", err.msg);
}

static void on_io(void *arg, uint32_t events) {
  struct exec_relay *x = arg;
  bool gone = (events & (EPOLLHUP | EPOLLERR)) != 0;
  /* Handles data that arrived before the client's close first, unless its input is paused. */
  if (!gone && (events & (EPOLLIN | EPOLLRDHUP)))
    gone = ws_is_held(x->ws) ? (events & EPOLLRDHUP) != 0 : !ws_read(x->ws);
  if (gone) {
    ws_write(x->ws); /* the reply to a close, or the reason of a refusal */
    if (!x->closing) {
      char what[64];
      snprintf(what, sizeof what, "the client disconnected (close code %u)", ws_why(x->ws));
      record_event(x, "exec.ended", ws_why(x->ws) ? what : "the client disconnected");
    }
    relay_free(x);
    return;
  }
  update_client_io(x);
}

static bool token_still_valid(const struct exec_relay *x) {
  const struct api_principal *who = &x->request->who;
  return api_auth_is_known(&x->api->cache, who, api_now_ms(x->api)) && api_auth_sees(&x->api->cache, who, x->project);
}

/* Whether written data hasn't been acknowledged by the client. If the socket were closed now, further messages of a slow client would cause a reset
 * that discards it. TCP_USER_TIMEOUT ends a client that receives nothing. */
static bool in_kernel(int fd) {
  int left = 0;
  return ioctl(fd, SIOCOUTQ, &left) == 0 && left > 0;
}

static void on_tick(void *arg) {
  struct exec_relay *x = arg;
  x->ticks++;
  if (x->closing && ws_queued(x->ws) == 0 && !in_kernel(x->fd) && ++x->closing > CLOSING_TICKS) {
    relay_free(x);
    return;
  }
  loop_timer_in(x->api->loop, &x->tick, TICK);
  uint64_t heard = ws_frames(x->ws);
  x->silent = heard != x->heard || ws_is_held(x->ws) ? 0 : x->silent + 1;
  x->heard = heard;
  bool may = token_still_valid(x);
  if (x->silent > SILENT_TICKS || (x->closing && !may)) {
    if (!x->closing)
      record_event(x, "exec.ended", "the client is not responding");
    relay_free(x);
    return;
  }
  if (!may)
    fail(x, WS_POLICY, ERR_UNAUTHENTICATED, "the token was revoked, or has expired");
  if (x->ticks % PING_TICKS == 0 && !x->closing && !ws_wants_write(x->ws))
    ws_ping(x->ws);
  update_client_io(x);
}

/* Enables TCP keepalive: detects within a minute that a client has disconnected while its socket isn't read. */
static void keep_alive(int fd) {
  const int one = 1, idle = 20, every = 10, count = 3, user_ms = 50000;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &every, sizeof every);
  setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
  setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_ms, sizeof user_ms);
}

static void start_stream(struct exec_relay *x) {
  static const struct bus_call_ops ops = {.done = on_stream_done, .failed = on_stream_failed, .item = on_item};
  struct bus_conn *conn = x->api->gateway ? gateway_agent(x->api->gateway, x->node) : NULL;
  x->start->instance = xstrdup(x->instance);
  PB_SET(x->start, session, x->session);
  if (!conn)
    fail(x, WS_GOING_AWAY, ERR_UNAVAILABLE, "the node's agent is not connected");
  else
    x->stream = bus_call(conn, NODE_CALL(START_EXEC, start_exec, x->start), 0, &ops, x);
}

static void report_waiting(struct exec_relay *x, const char *reason) {
  struct exec_control control = {.kind = EXEC_WAITING};
  if (!*reason || strcmp(reason, x->waiting) == 0)
    return;

  snprintf(x->waiting, sizeof x->waiting, "%s", reason);
  snprintf(control.text, sizeof control.text, "%s", reason);
  send_control(x, &control);
}

/* Follows a one-off container until its node has it. From then on, the agent reports failures. */
static void on_start_poll(void *arg) {
  struct exec_relay *x = arg;
  struct attach_target target;
  struct err err;
  if (x->started)
    return;

  int rc = attach_target_find(&x->api->cache, x->project, x->task, &target, &err);
  loop_timer_in(x->api->loop, &x->start_poll, START_POLL);
  if (rc < 0 && !x->stream)
    fail(x, WS_INTERNAL, err.code, err.msg);
  if (rc == 0 && x->ticks) /* a short wait is normal */
    report_waiting(x, target.waiting);

  if (rc == 0 && target.instance && !x->stream) {
    instance_id(x->instance, x->project, x->task, target.instance->number);
    snprintf(x->node, sizeof x->node, "%s", target.instance->node);
    start_stream(x);
  }
  update_client_io(x);
}

static void on_open(void *arg, struct api_socket *socket, int fd, const void *early, size_t len) {
  static const struct ws_ops ops = {.read = on_read, .write = on_write, .message = on_message};
  struct exec_relay *x = arg;
  struct err err;
  x->socket = socket;
  x->fd = fd;
  x->began = loop_now(x->api->loop);
  x->io = (struct loop_io){.cb = on_io, .arg = x};
  x->tick = (struct loop_timer){.cb = on_tick, .arg = x};
  keep_alive(fd);
  if (!(x->ws = ws_new(WS_SERVER, EXEC_MESSAGE_MAX, &ops, x)) || ws_give(x->ws, early, len) < 0 ||
      loop_io_add(x->api->loop, &x->io, fd, EPOLLIN | EPOLLRDHUP, &err) < 0) {
    log_error("not enough memory for an exec", "instance", x->instance);
    relay_free(x);
    return;
  }
  loop_timer_in(x->api->loop, &x->tick, TICK);
  x->start_poll = (struct loop_timer){.cb = on_start_poll, .arg = x};
  if (x->start->attach)
    loop_timer_in(x->api->loop, &x->start_poll, 0);
  else
    start_stream(x);
  record_event(x, "exec.started", PB_GET(x->start, tty, false) ? "on a terminal" : "");
  if (len && !ws_read(x->ws)) {
    record_event(x, "exec.ended", "the client disconnected");
    relay_free(x);
    return;
  }
  update_client_io(x);
}

static void on_shutdown(void *arg) {
  struct exec_relay *x = arg;
  fail(x, WS_GOING_AWAY, ERR_UNAVAILABLE, "the API server is shutting down");
  ws_write(x->ws);
  relay_free(x);
}

static void on_drop(void *arg) {
  relay_free(arg);
}

const struct api_upgrade_ops exec_relay_ops = {.open = on_open, .shutdown = on_shutdown, .drop = on_drop};
