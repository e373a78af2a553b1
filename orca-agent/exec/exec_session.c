#include "orca-agent/exec/exec_session.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "orca-agent/exec/attach_step.h"
#include "orca-agent/exec/exec_marks.h"
#include "orca-agent/exec/exec_process.h"
#include "orca-agent/exec/exec_request.h"
#include "orca-agent/exec/exec_create.h"
#include "orca-agent/replies.h"

#define QUICK (10 * NS_PER_SEC)
#define PID_AFTER (500 * NS_PER_MS) /* short commands end before the first check */
#define EXIT_FIRST (5 * NS_PER_MS)  /* Docker closes the stream a little before it knows the exit code */
#define EXIT_MAX NS_PER_SEC
#define HANGUP_EVERY (200 * NS_PER_MS)
#define HANGUP_AGAIN NS_PER_SEC /* while Docker is down */
#define HANGUP_KILL 25u         /* number of attempts: five seconds after SIGHUP */
#define HANGUP_GROUP 45u        /* from here on, even parents that must reap are killed */
#define HANGUP_MAX 50u
#define HANGUP_NOT_STARTED 10u /* Docker may still start the command */
#define BLOCKED_EVERY (200 * NS_PER_MS)
#define DRAIN_MAX ((size_t)8 << 20) /* half of it exceeds the buffers between a command and the agent */
#define WAITING_EVERY (50 * NS_PER_MS)
#define ATTACHED_EVERY (10 * NS_PER_MS)
#define DETACHED_MAX (600 * NS_PER_SEC)

/* ---- life ---- */

static void close_stream(struct exec_session *s) {
  if (s->fd < 0)
    return;
  loop_io_remove(s->execs->ctx->agent->loop, &s->io);
  close(s->fd);
  s->fd = -1;
}

static void on_io(void *arg, uint32_t events);
static void on_timer(void *arg);

static void on_detached_too_long(void *arg) {
  exec_session_hang_up(arg);
}

struct exec_session *exec_session_new(struct exec_sessions *execs, const char *container) {
  struct exec_session *s = xcalloc(1, sizeof *s);
  *s = (struct exec_session){.execs = execs,
                             .fd = -1,
                             .request = BUF_INIT(4096),
                             .to_docker = BUF_INIT(EXEC_INPUT_MAX),
                             .unsent = BUF_INIT(DRAIN_MAX + 4 * EXEC_PIECE),
                             .item = BUF_INIT(EXEC_PIECE)};
  s->io = (struct loop_io){.cb = on_io, .arg = s};
  s->timer = (struct loop_timer){.cb = on_timer, .arg = s};
  s->detached = (struct loop_timer){.cb = on_detached_too_long, .arg = s};
  http_upgrade_init(&s->head);
  snprintf(s->container, sizeof s->container, "%s", container);
  DLIST_PUSH(execs->list, s);
  execs->count++;
  return s;
}

void exec_session_free(struct exec_session *s) {
  struct exec_sessions *execs = s->execs;
  reply_error(&s->input, ERR_NOT_FOUND, "the command has exited");
  if (s->exec_id[0] && (s->over || s->have_exit))
    exec_unmark(execs->ctx->marks, s->exec_id);
  docker_cancel(s->docker);
  docker_cancel(s->resizing);
  exec_create_free(s->creation);
  close_stream(s);
  loop_timer_cancel(execs->ctx->agent->loop, &s->timer);
  loop_timer_cancel(execs->ctx->agent->loop, &s->detached);
  json_decref(s->creation_request);
  free(s->operation);
  free(s->one_off);
  exec_history_fini(&s->history[0]);
  exec_history_fini(&s->history[1]);
  http_upgrade_fini(&s->head);
  buf_free(&s->request);
  buf_free(&s->to_docker);
  buf_free(&s->unsent);
  buf_free(&s->item);
  DLIST_REMOVE(execs->list, s);
  execs->count--;
  free(s);
}

static void set_timer(struct exec_session *s, int64_t in) {
  loop_timer_in(s->execs->ctx->agent->loop, &s->timer, in);
}

void exec_session_fail(struct exec_session *s, enum err_code code, const char *why) {
  reply_error(&s->call, code, "%s", why);
  exec_session_hang_up(s);
}

/* ---- ending abandoned commands ---- */

static void on_hangup_inspected(void *arg, const struct docker_reply *reply) {
  struct exec_session *s = arg;
  s->docker = NULL;
  if (reply->code == ERR_UNAVAILABLE || reply->code == ERR_TIMEOUT) {
    set_timer(s, HANGUP_AGAIN);
    return;
  }
  if (reply->code != ERR_NONE) {
    s->over = reply->code == ERR_NOT_FOUND;
    if (!s->over)
      log_warn("an orphaned exec command may still be running", "container", s->container, "error", reply->message);
    exec_session_free(s);
    return;
  }
  bool running = json_flag(reply->json, "Running");
  bool never_ran = !running && json_is_null(json_object_get(reply->json, "ExitCode"));
  s->pid = exec_process_pid(reply->json);
  unsigned try = s->tries++;
  s->over = !running && !(never_ran && try < HANGUP_NOT_STARTED);
  if (s->over || try >= HANGUP_MAX) {
    exec_session_free(s);
    return;
  }
  if (s->pid && try < HANGUP_GROUP && exec_process_must_reap(s->pid)) {
    exec_process_signal_leaves(s->container, s->pid, try < HANGUP_KILL ? SIGINT : SIGKILL);
    s->wait = 1;
  } else if (s->pid && (s->wait == 0 || try >= HANGUP_KILL)) {
    if (!exec_process_signal(s->container, s->pid, s->wait == 0 ? SIGHUP : SIGKILL)) {
      s->over = true;
      exec_session_free(s);
      return;
    }
    s->wait = 1;
  }
  set_timer(s, HANGUP_EVERY);
}

/* The path in Docker's API of the exec or container. */
static const char *resource_kind(const struct exec_session *s) {
  return s->one_off ? "containers" : "exec";
}

static const char *resource_id(const struct exec_session *s) {
  return s->one_off ? s->container : s->exec_id;
}

static void inspect(struct exec_session *s, docker_done_fn *done) {
  s->docker = docker_ask(s->execs->ctx->agent->docker, done, s, QUICK, NULL, "GET", "/%s/%s/json", resource_kind(s), resource_id(s));
}

/* Returns the part of an inspection that has Running, Pid and ExitCode. */
static const json_t *process_state(const struct exec_session *s, const struct docker_reply *reply) {
  return s->one_off ? json_object_get(reply->json, "State") : reply->json;
}

static void report_attachment(const struct exec_session *s, const char *container) {
  agent_event(s->execs->ctx->agent, &(struct agent_event){.kind = AGENT_EV_ATTACHED, .instance = s->one_off, .container_id = container});
}

void exec_session_hang_up(struct exec_session *s) {
  reply_error(&s->input, ERR_CANCELLED, "cancelled");
  docker_cancel(s->docker);
  s->docker = NULL;
  enum exec_state was = s->state;
  s->state = EXEC_HANGUP;
  close_stream(s);
  loop_timer_cancel(s->execs->ctx->agent->loop, &s->timer);
  loop_timer_cancel(s->execs->ctx->agent->loop, &s->detached);
  if (s->one_off) {
    report_attachment(s, ""); /* the core stops the container */
    exec_session_free(s);
    return;
  }
  if (was == EXEC_WAITING || was == EXEC_CREATING || (was == EXEC_ENDED && s->have_exit)) {
    exec_session_free(s); /* nothing runs */
    return;
  }
  s->tries = 0;
  s->wait = 0;
  inspect(s, on_hangup_inspected);
}

static void on_cancelled(void *arg) {
  struct exec_session *s = arg;
  s->call = NULL;
  s->conn = NULL;

  if (s->attempt)
    loop_timer_in(s->execs->ctx->agent->loop, &s->detached, DETACHED_MAX);
  else
    exec_session_hang_up(s);
}

/* ---- output ---- */

static bool may_read(const struct exec_session *s) {
  return !s->unsent.len || s->unsent.len < s->drain_limit;
}

static void update_events(struct exec_session *s) {
  if (s->state == EXEC_RUNNING && s->unsent.len && !s->drain_limit && !loop_timer_is_set(&s->timer))
    set_timer(s, BLOCKED_EVERY);

  bool writes = s->state == EXEC_STARTING ? s->request.len > 0 : s->state != EXEC_ATTACHED && s->to_docker.len > 0;
  bool reads = s->state != EXEC_ATTACHED && may_read(s);
  uint32_t events = (reads ? (uint32_t)EPOLLIN : 0u) | (writes ? (uint32_t)EPOLLOUT : 0u);
  if (s->fd >= 0 && loop_io_set(s->execs->ctx->agent->loop, &s->io, s->fd, events, NULL) < 0)
    log_error("failed to add a Docker stream to epoll");
}

/* Returns false if there is no stream or no credit. send_backlog() runs once that changes. */
static bool send_item(struct exec_session *s, Node__ExecOutput *out) {
  return s->call && bus_push(s->call, NODE_ITEM(EXEC, .exec = out)) == 0;
}

static bool send_bytes(struct exec_session *s, int stream, const uint8_t *data, size_t len) {
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  ProtobufCBinaryData bytes = {len, (uint8_t *)(uintptr_t)data};
  if (stream == 2)
    PB_SET(&out, err, bytes);
  else
    PB_SET(&out, out, bytes);
  return send_item(s, &out);
}

static bool send_new_bytes(struct exec_session *s, int stream, const uint8_t *data, size_t len) {
  if (!send_bytes(s, stream, data, len))
    return false;

  exec_history_add(&s->history[stream == 2], data, len);
  return true;
}

static bool send_start(struct exec_session *s) {
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  PB_SET(&out, started, true);
  PB_SET(&out, input_offset, s->input_offset);
  PB_SET(&out, input_closed, s->eof);

  s->start_sent = s->start_sent || send_item(s, &out);
  return s->start_sent;
}

static bool send_history(struct exec_session *s, int stream) {
  struct exec_history *history = &s->history[stream == 2];
  const uint8_t *data;

  for (size_t len; (len = exec_history_peek(history, EXEC_PIECE, &data)); history->next += len)
    if (!send_bytes(s, stream, data, len))
      return false;
  return true;
}

/* Sends what must precede new output. Returns whether all of it was sent. */
static bool send_backlog(struct exec_session *s) {
  if (!send_start(s) || !send_history(s, 1) || !send_history(s, 2))
    return false;

  while (s->unsent.len) {
    uint32_t size;
    memcpy(&size, s->unsent.data + 1, sizeof size);
    if (!send_new_bytes(s, s->unsent.data[0], s->unsent.data + 1 + sizeof size, size))
      return false;
    buf_consume(&s->unsent, 1 + sizeof size + size);
  }
  return true;
}

static void emit(struct exec_session *s, int stream, const uint8_t *data, size_t len) {
  exec_fault_feed(&s->fault, data, len);
  if (!len || (send_backlog(s) && send_new_bytes(s, stream, data, len)))
    return;
  uint8_t which = (uint8_t)stream;
  uint32_t size = (uint32_t)len;
  buf_add(&s->unsent, &which, 1);
  buf_add(&s->unsent, &size, sizeof size);
  buf_add(&s->unsent, data, len);
}

static void flush_item(struct exec_session *s) {
  emit(s, s->item_stream, s->item.data, s->item.len);
  buf_reset(&s->item);
}

static void on_frame(void *arg, int stream, const uint8_t *data, size_t len) {
  struct exec_session *s = arg;
  if (s->item.len && s->item_stream != stream)
    flush_item(s);
  s->item_stream = stream;
  buf_add(&s->item, data, len);
}

static void take_output(struct exec_session *s, const uint8_t *data, size_t len) {
  if (s->tty) {
    emit(s, 1, data, len);
  } else {
    s->bad_frames = !docker_frames_feed(&s->frames, data, len, on_frame, s);
    flush_item(s);
  }
}

/* The exit code is the last item; it waits for credit like the output. A resumable session stays, because the master may lose that item. */
static void say_exit(struct exec_session *s) {
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  PB_SET(&out, exit_code, s->exit_code);
  if (s->exit_sent || !send_backlog(s) || !send_item(s, &out))
    return;

  s->exit_sent = true;
  if (s->attempt)
    return;

  bus_reply(s->call, NULL);
  s->call = NULL;
  exec_session_free(s);
}

void exec_session_send_output(struct exec_session *s) {
  if (s->have_exit)
    say_exit(s);
  else if ((s->state == EXEC_RUNNING || s->state == EXEC_ENDED) && send_backlog(s))
    update_events(s);
}

static void on_credit(void *arg) {
  exec_session_send_output(arg);
}

void exec_session_attach(struct exec_session *s, struct bus_call *call, uint64_t id) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_credit};
  s->id = id;
  s->conn = bus_call_conn(call);
  s->call = call;
  s->start_sent = s->exit_sent = false;

  loop_timer_cancel(s->execs->ctx->agent->loop, &s->detached);
  bus_answer_on(call, &ops, s);
}

/* ---- exit code ---- */

/* Many programs exit with 0 on SIGTERM, which must not look like a success after a timeout or `orcactl job stop`. */
static bool was_stopped(const struct exec_session *s) {
  const struct agent_instance *i = s->one_off ? agent_core_find(s->execs->ctx->agent->core, s->one_off) : NULL;
  return i && i->want != AGENT_WANT_RUN && !i->completed;
}

static void on_exit_inspected(void *arg, const struct docker_reply *reply) {
  struct exec_session *s = arg;
  s->docker = NULL;
  if (reply->code == ERR_TIMEOUT && s->attempt) { /* hours of work may depend on this result */
    set_timer(s, EXIT_MAX);
    return;
  }
  if (reply->code != ERR_NONE) {
    exec_session_fail(s, reply->code, reply->message);
    return;
  }
  const json_t *state = process_state(s, reply);
  json_int_t code = json_int(state, "ExitCode");
  if (json_flag(state, "Running")) { /* the command has closed its output and still runs */
    s->pid = exec_process_pid(state);
    set_timer(s, s->wait);
    s->wait = s->wait * 2 < EXIT_MAX ? s->wait * 2 : EXIT_MAX;
    return;
  }

  /* The exit code could reach the master before the instance's status, and count as the command's own failure. */
  const struct agent_instance *instance = agent_core_find_container(s->execs->ctx->agent->core, s->container);
  if (instance && instance->sandbox_stop) {
    AUTO_FREE char *why = xasprintf(SANDBOX_STOPPED "%s", instance->sandbox_stop);
    exec_session_fail(s, ERR_CANCELLED, why);
    return;
  }

  if (!code && was_stopped(s)) {
    exec_session_fail(s, ERR_CANCELLED, "the one-off container was stopped before its command had finished");
    return;
  }
  s->have_exit = true;
  s->exit_code = exec_fault_code(&s->fault, code >= INT32_MIN && code <= INT32_MAX ? (int32_t)code : -1);
  say_exit(s);
}

static void on_stream_end(struct exec_session *s) {
  close_stream(s);
  loop_timer_cancel(s->execs->ctx->agent->loop, &s->timer);
  reply_error(&s->input, ERR_NOT_FOUND, "the command no longer accepts input");
  docker_cancel(s->docker); /* attempts to get its pid */
  s->docker = NULL;
  buf_free(&s->to_docker);
  s->state = EXEC_ENDED;
  s->wait = EXIT_FIRST;
  inspect(s, on_exit_inspected);
}

/* ---- terminal ---- */

static void resize(struct exec_session *s);

static void on_resized(void *arg, const struct docker_reply *reply) {
  struct exec_session *s = arg;
  s->resizing = NULL;
  if (reply->code != ERR_NONE)
    log_debug("a terminal was not resized", "container", s->container, "error", reply->message);
  resize(s);
}

static void resize(struct exec_session *s) {
  if (!s->resized || s->resizing || s->state != EXEC_RUNNING)
    return;
  s->resized = false;
  s->resizing = docker_ask(s->execs->ctx->agent->docker, on_resized, s, QUICK, NULL, "POST", "/%s/%s/resize?h=%u&w=%u", resource_kind(s),
                           resource_id(s), s->rows, s->cols);
}

void exec_session_resize(struct exec_session *s, uint32_t rows, uint32_t cols) {
  if (!s->tty || !rows || !cols)
    return;
  s->rows = rows;
  s->cols = cols;
  s->resized = true;
  resize(s);
}

/* ---- Docker's stream ---- */

static void input_taken(struct exec_session *s) {
  bool closes_output = s->one_off && s->tty; /* Docker would detach from the terminal */
  if (s->eof && !s->half_closed && s->state == EXEC_RUNNING && !closes_output) {
    s->half_closed = true;
    shutdown(s->fd, SHUT_WR);
  }
  reply_done(&s->input);
}

/* Returns false when the session has ended or is about to. */
static bool write_out(struct exec_session *s) {
  struct buf *from = s->state == EXEC_STARTING ? &s->request : &s->to_docker;
  if (buf_send(from, s->fd) == 0) {
    if (!from->len && s->state == EXEC_RUNNING)
      input_taken(s);
  } else if (s->state == EXEC_RUNNING) { /* the read will report the closed connection */
    buf_reset(from);
    reply_error(&s->input, ERR_NOT_FOUND, "the command no longer accepts input");
  } else {
    exec_session_fail(s, ERR_UNAVAILABLE, "Docker closed the connection");
    return false;
  }
  return true;
}

void exec_session_send_input(struct exec_session *s) {
  if (s->state == EXEC_RUNNING && write_out(s))
    update_events(s);
}

static void on_started(struct exec_session *s) {
  s->state = EXEC_RUNNING;
  send_start(s);
  set_timer(s, PID_AFTER);
  resize(s);
  write_out(s);
}

static void on_attached(struct exec_session *s) {
  s->state = EXEC_ATTACHED;
  set_timer(s, ATTACHED_EVERY);
  report_attachment(s, s->container);
}

static void refused(struct exec_session *s) {
  enum err_code code = s->head.status == 404   ? ERR_NOT_FOUND
                       : s->head.status == 409 ? ERR_CONFLICT
                       : s->head.status == 400 ? ERR_INVALID
                                               : ERR_INTERNAL;
  json_t *json = docker_parse_json(buf_str(&s->head.body), s->head.body.len);
  const char *message = json_text_or_null(json, "message");
  exec_session_fail(s, code, message ? message : "Docker failed to start the command and gave no reason");
  json_decref(json);
}

/* Returns false when the session was freed. */
static bool take_head(struct exec_session *s, const uint8_t *data, size_t len) {
  size_t used = 0;
  switch (len ? http_upgrade_feed(&s->head, data, len, &used) : http_upgrade_end(&s->head)) {
  case HTTP_UPGRADE_MORE:
    return true;
  case HTTP_UPGRADE_DONE:
    if (s->one_off) { /* its container has not started, so no output follows yet */
      on_attached(s);
      return true;
    }
    on_started(s);
    take_output(s, data + used, len - used);
    return true;
  case HTTP_UPGRADE_REFUSED:
    refused(s);
    return false;
  case HTTP_UPGRADE_BAD:
    break;
  }
  exec_session_fail(s, ERR_UNAVAILABLE, len ? "invalid exec response from Docker" : "Docker closed the connection");
  return false;
}

static void on_io(void *arg, uint32_t events) {
  struct exec_session *s = arg;
  static uint8_t piece[EXEC_PIECE]; /* static: used only by the loop's thread */
  if ((events & EPOLLOUT) && !write_out(s))
    return;
  if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) && may_read(s)) {
    ssize_t n = recv(s->fd, piece, sizeof piece, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
      n = -2;
    if (n >= 0 && s->state == EXEC_STARTING) {
      if (!take_head(s, piece, (size_t)n))
        return;
    } else if (n > 0) {
      take_output(s, piece, (size_t)n);
    } else if (n != -2) {
      on_stream_end(s);
      return;
    }
    if (s->bad_frames || buf_failed(&s->unsent) || buf_failed(&s->item)) {
      exec_session_fail(s, ERR_UNAVAILABLE, s->bad_frames ? "invalid stream from Docker" : "out of memory");
      return;
    }
  }
  update_events(s);
}

static void open_stream(struct exec_session *s) {
  struct err err;
  s->fd = docker_connect(s->execs->ctx->agent->daemon->config.docker, &err);
  if (s->fd < 0 || loop_io_add(s->execs->ctx->agent->loop, &s->io, s->fd, EPOLLIN | EPOLLOUT, &err) < 0) {
    exec_session_fail(s, ERR_UNAVAILABLE, err.msg);
    return;
  }
  s->state = EXEC_STARTING;
  char api[DOCKER_API_PREFIX];
  docker_api_prefix(s->execs->ctx->agent->docker, api);
  if (s->one_off)
    exec_request_attach(api, s->container, s->stdin_open, &s->request);
  else
    exec_request_start(api, s->exec_id, s->tty, &s->request);
  set_timer(s, QUICK);
  if (write_out(s))
    update_events(s);
}

static void on_created(void *arg, const struct docker_reply *reply) {
  struct exec_session *s = arg;
  const char *id = json_text_or_null(reply->json, "Id");
  if (reply->code != ERR_NONE) {
    bool ended = reply->code == ERR_CONFLICT && strstr(reply->message, "is not running"); /* since find() */
    exec_session_fail(s, reply->code, ended ? "the instance just exited: check its logs and `orcactl explain`" : reply->message);
    return;
  }
  if (!id || !*id || strlen(id) >= sizeof s->exec_id || strspn(id, "0123456789abcdef") != strlen(id)) {
    exec_session_fail(s, ERR_INTERNAL, "Docker's response has no exec ID");
    return;
  }
  snprintf(s->exec_id, sizeof s->exec_id, "%s", id);
  exec_mark(s->execs->ctx->marks, s->exec_id, s->container);
  open_stream(s);
}

static void on_pid_known(void *arg, const struct docker_reply *reply) {
  struct exec_session *s = arg;
  s->docker = NULL;
  if (reply->code == ERR_NONE)
    s->pid = exec_process_pid(process_state(s, reply));

  s->drain_limit = reply->code == ERR_NONE && !json_flag(process_state(s, reply), "Running") ? DRAIN_MAX : 0;
  update_events(s);
}

/* Two seconds after a command's exit, Docker discards the output that is left in its pipes, and reports no error. Until then, it also delays
 * requests about that exec. */
static void watch_process(struct exec_session *s) {
  if (s->pid)
    s->drain_limit = exec_process_age(s->container, s->pid) == EXEC_PROCESS_ENDED ? DRAIN_MAX : 0;
  else if (s->docker)
    s->drain_limit = DRAIN_MAX / 2; /* Docker may only be slow, so half is left for the real exit */
  else
    inspect(s, on_pid_known);
  update_events(s);
}

/* ---- commands of operations ---- */

/* A cleanup must not run beside the load that it undoes. The commands of an earlier agent process have no known operation. */
void exec_session_create_when_alone(struct exec_session *s) {
  for (const struct exec_session *other = s->execs->list; s->operation && other; other = other->next)
    if (other != s && other->state == EXEC_HANGUP && strcmp(other->container, s->container) == 0) {
      set_timer(s, WAITING_EVERY);
      return;
    }

  s->state = EXEC_CREATING;
  s->creation = exec_create_start(s->execs->ctx, s->container, TAKE(s->creation_request), on_created, s);
}

/* ---- one-off containers ---- */

static void connect_container(struct exec_session *s, const char *container) {
  close_stream(s);
  http_upgrade_fini(&s->head);
  http_upgrade_init(&s->head);
  snprintf(s->container, sizeof s->container, "%s", container);
  open_stream(s);
}

void exec_session_follow_start(struct exec_session *s) {
  struct err err;
  const struct agent_instance *i = agent_core_find(s->execs->ctx->agent->core, s->one_off);

  switch (attach_step(i, s->container, &err)) {
  case ATTACH_WAIT:
    set_timer(s, s->state == EXEC_ATTACHED ? ATTACHED_EVERY : WAITING_EVERY);
    break;
  case ATTACH_CONNECT:
    connect_container(s, i->c.id);
    break;
  case ATTACH_STARTED:
    on_started(s);
    update_events(s);
    break;
  case ATTACH_FAILED:
    exec_session_fail(s, err.code, err.msg);
    break;
  }
}

static void on_timer(void *arg) {
  struct exec_session *s = arg;
  switch (s->state) {
  case EXEC_WAITING:
  case EXEC_ATTACHED:
    if (s->one_off)
      exec_session_follow_start(s);
    else
      exec_session_create_when_alone(s);
    break;
  case EXEC_CREATING: /* has no timer */
    break;
  case EXEC_STARTING:
    exec_session_fail(s, ERR_TIMEOUT, "Docker did not start the command");
    break;
  case EXEC_RUNNING:
    watch_process(s);
    break;
  case EXEC_ENDED:
    inspect(s, on_exit_inspected);
    break;
  case EXEC_HANGUP:
    inspect(s, on_hangup_inspected);
    break;
  }
}
