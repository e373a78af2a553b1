#include "orca-agent/exec/exec_sessions.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_options.h"
#include "orca-agent/exec/exec_marks.h"
#include "orca-agent/exec/exec_process.h"
#include "orca-agent/exec/exec_request.h"
#include "orca-agent/exec/exec_session.h"
#include "orca-agent/exec/pipe_session.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/volume_hold.h"

#define OUT_HISTORY (2 * EXEC_PIECE * BUS_STREAM_CREDIT) /* covers the items in flight and the master's buffer */
#define ERR_HISTORY ((size_t)4 << 10)

/* ---- requests of the masters ---- */

static const struct agent_instance *find(struct exec_context *ctx, const char *instance, const char *sidecar, struct err *err) {
  char id[2 * INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%.190s%s%.64s", instance, *sidecar ? "/" : "", sidecar);
  const struct agent_instance *i = agent_core_find(ctx->agent->core, id);
  if (!i && *sidecar && agent_core_find(ctx->agent->core, instance))
    err_set(err, ERR_NOT_FOUND, "%.120s has no container %.64s", instance, sidecar);
  else if (!i || !i->assigned)
    err_set(err, ERR_NOT_FOUND, "instance %.120s not found on this node", id);
  else if (!i->c.id[0] || i->c.state != AGENT_C_RUNNING)
    err_set(err, ERR_CONFLICT, "%s is not running", id);
  else
    return i;
  return NULL;
}

static struct exec_session *by_id(const struct exec_sessions *execs, const struct bus_conn *conn, uint64_t id) {
  for (struct exec_session *s = execs->list; s; s = s->next)
    if (s->id == id && s->conn == conn)
      return s;
  return NULL;
}

static bool is_of_operation(const struct exec_session *s, const char *operation, const char *container) {
  return s->operation && strcmp(s->operation, operation) == 0 && strcmp(s->container, container) == 0;
}

static void end_earlier_commands(struct exec_sessions *execs, const char *operation, const char *container) {
  for (struct exec_session *s = execs->list, *next; s; s = next) {
    next = s->next;
    if (s->state != EXEC_HANGUP && is_of_operation(s, operation, container))
      exec_session_fail(s, ERR_CANCELLED, "the operation has started another command");
  }
}

static int check_limit(const struct exec_sessions *execs, struct err *err) {
  if (execs->count >= EXEC_SESSIONS_MAX)
    return err_set(err, ERR_BUSY, "node %s has reached the limit of %u exec sessions", execs->ctx->agent->core->node, EXEC_SESSIONS_MAX);
  return 0;
}

static int start_one_off(struct exec_sessions *execs, struct bus_call *call, const Node__StartExec *m, struct err *err) {
  const struct agent_instance *i = agent_core_find(execs->ctx->agent->core, PB_STR(m->instance));
  if (!i || !agent_instance_spec(i) || !agent_instance_needs_client(i))
    return err_set(err, ERR_NOT_FOUND, "one-off container %.120s not found on this node", PB_STR(m->instance));
  if (!m->session || by_id(execs, bus_call_conn(call), m->session))
    return err_set(err, ERR_INVALID, "attaching requires a new session");
  for (const struct exec_session *other = execs->list; other; other = other->next)
    if (other->one_off && strcmp(other->one_off, i->id) == 0)
      return err_set(err, ERR_CONFLICT, "another client is attached to %s", i->id);
  if (check_limit(execs, err) < 0)
    return -1;

  const Model__ContainerOptions *options = spec_options(agent_instance_spec(i));
  struct exec_session *s = exec_session_new(execs, "");
  s->one_off = xstrdup(i->id);
  s->tty = options->tty;
  s->stdin_open = options->stdin_open;
  exec_session_resize(s, agent_instance_one_off(i)->rows, agent_instance_one_off(i)->cols);

  exec_session_attach(s, call, m->session);
  exec_session_follow_start(s);
  return 0;
}

static int start(struct exec_sessions *execs, struct bus_call *call, const Node__StartExec *m, struct err *err) {
  struct exec_context *ctx = execs->ctx;
  if (m->attach)
    return start_one_off(execs, call, m, err);
  if (!pipe_session_wanted(m) && exec_request_check(m, err) < 0)
    return -1;
  const char *held = m->volumes ? volume_hold_container(ctx->volumes, m->volumes) : NULL;
  const struct agent_instance *i = held ? NULL : find(ctx, PB_STR(m->instance), PB_STR(m->container), err);
  if (!i && !held)
    return -1;
  if (i && pipe_session_wanted(m)) {
    pipe_session_start(ctx->pipes, call, m, i);
    return 0;
  }
  if (by_id(execs, bus_call_conn(call), m->session))
    return err_set(err, ERR_CONFLICT, "this session is already open");

  const char *container = held ? held : i->c.id;
  if (m->operation)
    end_earlier_commands(execs, m->operation, container);
  if (check_limit(execs, err) < 0)
    return -1;

  struct exec_session *s = exec_session_new(execs, container);
  s->tty = PB_GET(m, tty, 0);
  s->stdin_open = PB_GET(m, stdin, 0);
  exec_session_resize(s, PB_GET(m, rows, 0), PB_GET(m, cols, 0));
  s->creation_request = exec_request_json(m);
  s->operation = m->operation ? xstrdup(m->operation) : NULL;
  if (m->operation && PB_GET(m, attempt, 0)) {
    s->attempt = m->attempt;
    s->history[0].size = OUT_HISTORY;
    s->history[1].size = ERR_HISTORY;
  }

  exec_session_attach(s, call, m->session);
  exec_session_create_when_alone(s);
  return 0;
}

void exec_sessions_start(struct exec_sessions *execs, struct bus_call *call, const Node__StartExec *m) {
  struct err err;
  if (m->image)
    pipe_session_start(execs->ctx->pipes, call, m, NULL);
  else if (start(execs, call, m, &err) < 0)
    bus_fail(call, &err);
}

static int resume(struct exec_sessions *execs, struct bus_call *call, const Node__ResumeExec *m, struct err *err) {
  const struct agent_instance *i = find(execs->ctx, PB_STR(m->instance), "", err);
  if (!i)
    return -1;

  struct exec_session *s = execs->list;
  while (s && !(s->state != EXEC_HANGUP && s->attempt && s->attempt == m->attempt && is_of_operation(s, PB_STR(m->operation), i->c.id)))
    s = s->next;
  if (!s)
    return err_set(err, ERR_NOT_FOUND, "the command is no longer running");
  if (!exec_history_rewind(&s->history[0], PB_GET(m, output_offset, exec_history_oldest(&s->history[0]))))
    return err_set(err, ERR_CONFLICT, "the command's output is no longer available");

  exec_history_rewind(&s->history[1], exec_history_oldest(&s->history[1]));
  reply_error(&s->input, ERR_UNAVAILABLE, "the command was resumed on another stream");
  reply_error(&s->call, ERR_UNAVAILABLE, "the command was resumed on another stream");
  exec_session_attach(s, call, m->session);
  exec_session_send_output(s);
  return 0;
}

void exec_sessions_resume(struct exec_sessions *execs, struct bus_call *call, const Node__ResumeExec *m) {
  struct err err;
  if (resume(execs, call, m, &err) < 0)
    bus_fail(call, &err);
}

static int input(struct exec_session *s, struct bus_call *call, const Node__ExecInput *m, struct err *err) {
  if (!s || s->state == EXEC_ENDED || s->state == EXEC_HANGUP)
    return err_set(err, ERR_NOT_FOUND, "the command has exited");
  if (s->input)
    return err_set(err, ERR_BUSY, "the previous input is still pending");
  if (m->data.len && (!s->stdin_open || s->eof))
    return err_set(err, ERR_CONFLICT, "the command's input is closed");
  if (m->data.len > EXEC_INPUT_MAX || buf_add(&s->to_docker, m->data.data, m->data.len) < 0)
    return err_set(err, ERR_TOO_LARGE, "the input chunk is too large");
  s->input_offset += m->data.len;
  s->eof = s->eof || PB_GET(m, eof, 0);
  exec_session_resize(s, PB_GET(m, rows, 0), PB_GET(m, cols, 0));
  reply_later(&s->input, call);
  exec_session_send_input(s);
  return 0;
}

void exec_sessions_input(struct exec_sessions *execs, struct bus_call *call, const Node__ExecInput *m) {
  struct err err;
  if (pipe_session_input(execs->ctx->pipes, call, m))
    return;
  if (input(by_id(execs, bus_call_conn(call), PB_GET(m, session, 0)), call, m, &err) < 0)
    bus_fail(call, &err);
}

/* ---- opening and closing ---- */

/* Ends commands that an earlier agent process has started. */
static void left_behind(void *arg, const char *exec_id, const char *container) {
  struct exec_session *s = exec_session_new(arg, container);
  snprintf(s->exec_id, sizeof s->exec_id, "%s", exec_id);
  s->state = EXEC_STARTING;
  exec_session_hang_up(s);
}

struct exec_sessions *exec_sessions_open(struct exec_context *ctx) {
  struct exec_sessions *execs = xcalloc(1, sizeof *execs);
  execs->ctx = ctx;
  exec_marks_each(ctx->marks, left_behind, execs);
  return execs;
}

void exec_sessions_close(struct exec_sessions *execs) {
  if (!execs)
    return;
  while (execs->list) {
    struct exec_session *s = execs->list;
    reply_error(&s->call, ERR_UNAVAILABLE, "the agent of node %s was stopped", execs->ctx->agent->core->node);
    if (!s->one_off && exec_process_must_reap(s->pid))
      exec_process_signal_leaves(s->container, s->pid, SIGINT); /* the next agent finds its mark */
    else
      exec_process_signal(s->container, s->pid, s->state == EXEC_HANGUP ? SIGKILL : SIGHUP);
    exec_session_free(s);
  }
  free(execs);
}
