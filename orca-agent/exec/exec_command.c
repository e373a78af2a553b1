#include "orca-agent/exec/exec_command.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-agent/exec/exec_context.h"
#include "orca-agent/docker/docker_frames.h"
#include "orca-agent/exec/exec_create.h"
#include "orca-agent/exec/exec_marks.h"
#include "orca-agent/exec/exec_process.h"

#define TAIL EXEC_COMMAND_TAIL
#define QUICK (10 * NS_PER_SEC)
#define START_TIMEOUT (20 * NS_PER_SEC) /* for Docker to start a command, or to report its end */
#define LOOK_FOR_START (250 * NS_PER_MS)
#define LOOK_AGAIN (50 * NS_PER_MS) /* for the process of a command whose time ended while Docker started it */
#define INTERRUPT_ROUNDS 5u
#define KILL_ROUNDS 40u

struct exec_command {
  struct exec_context *ctx;
  struct exec_command_options options; /* container, argv and env are not valid after the start */
  struct docker_call *docker, *inspection;
  struct loop_timer timer;
  struct exec_create *creation;
  char container[AGENT_CONTAINER_ID], id[AGENT_CONTAINER_ID];
  struct docker_frames frames;
  char tail[TAIL];
  size_t tail_len, total;
  int64_t give_up_at; /* the wait for a process to end */
  int64_t seen_at;    /* when its process was first seen to run; 0: never */
  unsigned kill_rounds;
  bool timed_out, bad_frames;
  bool finished; /* no process of it is known to run */
};

static void end(struct exec_command *e, const struct err *err, int32_t exit_code) {
  char text[TAIL + 1];
  size_t n = 0;
  for (size_t at = 0; at < e->tail_len; at++) {
    unsigned char c = (unsigned char)e->tail[at];
    text[n++] = c >= 0x20 && c < 0x7f ? (char)c : c == '\n' ? ' ' : '?';
  }
  text[n] = 0;
  loop_timer_cancel(e->ctx->agent->loop, &e->timer);
  exec_create_free(e->creation);
  docker_cancel(e->docker);
  docker_cancel(e->inspection);
  if (e->id[0] && e->finished)
    exec_unmark(e->ctx->marks, e->id);
  e->options.done(e->options.arg, &(struct exec_result){.err = err, .exit_code = exit_code, .timed_out = e->timed_out, .output = text});
  free(e);
}

static void fail(struct exec_command *e, enum err_code code, const char *why) {
  struct err err;
  err_set(&err, code, "%s", why);
  end(e, &err, -1);
}

static void add_to_tail(struct exec_command *e, const uint8_t *data, size_t len) {
  if (len >= TAIL) {
    memcpy(e->tail, data + len - TAIL, TAIL);
    e->tail_len = TAIL;
    return;
  }
  if (e->tail_len + len > TAIL) {
    size_t drop = e->tail_len + len - TAIL;
    memmove(e->tail, e->tail + drop, e->tail_len - drop);
    e->tail_len -= drop;
  }
  memcpy(e->tail + e->tail_len, data, len);
  e->tail_len += len;
}

static void on_output(void *arg, int stream, const uint8_t *data, size_t len) {
  struct exec_command *e = arg;
  if (stream == 2 || !e->options.errors_only)
    add_to_tail(e, data, len);
  if (e->options.output)
    e->options.output(e->options.arg, stream, data, len);
}

static bool on_stream(void *arg, const uint8_t *data, size_t len) {
  struct exec_command *e = arg;
  if (e->timed_out)
    return true;
  e->total += len;
  e->bad_frames = !docker_frames_feed(&e->frames, data, len, on_output, e) || (e->options.max_output && e->total > e->options.max_output);
  return !e->bad_frames;
}

/* Returns false after it has ended and freed the command. */
static bool accept_inspection(struct exec_command *e, const struct docker_reply *reply) {
  e->inspection = NULL;
  if (reply->code == ERR_NONE)
    return true;

  e->finished = reply->code == ERR_NOT_FOUND;
  fail(e, reply->code, reply->message);
  return false;
}

/* Returns whether all of its processes have been killed. */
static bool kill_command(struct exec_command *e, pid_t pid) {
  if (e->kill_rounds++ < KILL_ROUNDS && exec_process_must_reap(pid))
    return !exec_process_signal_leaves(e->container, pid, e->kill_rounds <= INTERRUPT_ROUNDS ? SIGINT : SIGKILL);

  exec_process_signal(e->container, pid, SIGKILL);
  return true;
}

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct exec_command *e = arg;
  if (!accept_inspection(e, reply))
    return;

  bool running = json_flag(reply->json, "Running");
  json_int_t code = json_int(reply->json, "ExitCode");
  if (e->timed_out && e->docker && !exec_process_pid(reply->json) && loop_now(e->ctx->agent->loop) < e->give_up_at) {
    loop_timer_in(e->ctx->agent->loop, &e->timer, LOOK_AGAIN);
    return;
  }
  if (e->timed_out && e->docker && !exec_process_pid(reply->json)) { /* it keeps its mark: it may still start */
    fail(e, ERR_TIMEOUT, "Docker did not start the command");
    return;
  }
  if (e->timed_out && running && !kill_command(e, exec_process_pid(reply->json))) {
    loop_timer_in(e->ctx->agent->loop, &e->timer, LOOK_AGAIN);
    return;
  }
  e->finished = !running || e->timed_out;
  if (!e->finished) {
    fail(e, ERR_IO, "the output stream closed before the command exited");
    return;
  }
  end(e, NULL, code >= INT32_MIN && code <= INT32_MAX ? (int32_t)code : -1);
}

static void inspect(struct exec_command *e) {
  docker_cancel(e->inspection);
  e->inspection = docker_ask(e->ctx->agent->docker, on_inspected, e, QUICK, NULL, "GET", "/exec/%s/json", e->id);
}

static void on_ended(void *arg, const struct docker_reply *reply) {
  struct exec_command *e = arg;
  e->docker = NULL;
  if (reply->code != ERR_NONE && !e->bad_frames) {
    fail(e, reply->code, reply->message);
    return;
  }
  e->timed_out = e->timed_out || e->bad_frames; /* a command with malformed output is ended like one that hangs */
  loop_timer_cancel(e->ctx->agent->loop, &e->timer);
  inspect(e);
}

/* Returns how long the command's process has run, or -1 if there is none: it has not started yet, or has ended. */
static int64_t run_time(struct exec_command *e, const json_t *exec) {
  pid_t pid = exec_process_pid(exec);
  if (!pid || !json_flag(exec, "Running"))
    return -1;

  int64_t now = loop_now(e->ctx->agent->loop), age = exec_process_age(e->container, pid);
  if (!e->seen_at)
    e->seen_at = now;
  if (age == EXEC_PROCESS_UNKNOWN)
    return now - e->seen_at;
  return age;
}

static void on_progress(void *arg, const struct docker_reply *reply) {
  struct exec_command *e = arg;
  struct loop *loop = e->ctx->agent->loop;
  if (!accept_inspection(e, reply))
    return;

  int64_t ran = run_time(e, reply->json);
  if (e->kill_rounds || ran >= e->options.timeout_ns) {
    e->timed_out = true;
    on_inspected(e, reply);
  } else if (ran >= 0) {
    loop_timer_in(loop, &e->timer, e->options.timeout_ns - ran);
  } else if (!json_flag(reply->json, "Running") && json_is_integer(json_object_get(reply->json, "ExitCode"))) {
    on_inspected(e, reply); /* it has ended, while a child of it keeps the output open */
  } else if (loop_now(loop) < e->give_up_at) {
    loop_timer_in(loop, &e->timer, LOOK_FOR_START);
  } else {
    fail(e, ERR_TIMEOUT, "Docker did not start the command, or did not report its end");
  }
}

static void on_maybe_overdue(void *arg) {
  struct exec_command *e = arg;
  e->inspection = docker_ask(e->ctx->agent->docker, on_progress, e, QUICK, NULL, "GET", "/exec/%s/json", e->id);
}

static void on_created(void *arg, const struct docker_reply *reply) {
  struct exec_command *e = arg;
  if (reply->code != ERR_NONE) {
    fail(e, reply->code, reply->message);
    return;
  }

  const char *id = json_text_or_null(reply->json, "Id");
  if (!id || strlen(id) >= sizeof e->id || strspn(id, "0123456789abcdef") != strlen(id)) {
    fail(e, ERR_INVALID, "Docker's response has no exec ID");
    return;
  }

  snprintf(e->id, sizeof e->id, "%s", id);
  exec_mark(e->ctx->marks, e->id, e->container);
  char path[AGENT_CONTAINER_ID + 32];
  snprintf(path, sizeof path, "/exec/%s/start", e->id);
  json_t *body = json_pack("{s:b, s:b}", "Detach", 0, "Tty", 0);
  if (e->options.counts_from_start && !loop_timer_is_set(&e->timer)) {
    e->timer.cb = on_maybe_overdue;
    e->give_up_at = loop_now(e->ctx->agent->loop) + e->options.timeout_ns + START_TIMEOUT;
    loop_timer_in(e->ctx->agent->loop, &e->timer, e->options.timeout_ns);
  }
  e->docker = docker_call(e->ctx->agent->docker,
                          &(struct docker_options){.method = "POST", .path = path, .body = body, .data = on_stream, .done = on_ended, .arg = e});
}

static void on_timeout(void *arg) {
  struct exec_command *e = arg;
  if (!e->timed_out)
    e->give_up_at = loop_now(e->ctx->agent->loop) + QUICK;
  e->timed_out = true;
  if (e->id[0])
    inspect(e);
  else
    end(e, NULL, -1);
}

void exec_command_end(struct exec_command *e) {
  e->timer.cb = on_timeout;
  loop_timer_in(e->ctx->agent->loop, &e->timer, 0);
}

static json_t *request(const struct exec_command_options *options) {
  size_t env_count = 0;
  while (options->env && options->env[env_count])
    env_count++;
  json_t *argv = json_strings(options->argv, options->argc), *env = json_strings((char *const *)(uintptr_t)options->env, env_count);
  return json_pack("{s:o, s:o, s:b, s:b}", "Cmd", argv, "Env", env, "AttachStdout", 1, "AttachStderr", 1);
}

struct exec_command *exec_command_start(struct exec_context *ctx, const struct exec_command_options *options) {
  struct exec_command *e = xcalloc(1, sizeof *e);
  e->ctx = ctx;
  e->options = *options;
  snprintf(e->container, sizeof e->container, "%s", options->container);
  e->timer = (struct loop_timer){.cb = on_timeout, .arg = e};
  if (!options->counts_from_start)
    loop_timer_in(ctx->agent->loop, &e->timer, options->timeout_ns);
  e->creation = exec_create_start(ctx, e->container, request(options), on_created, e);
  return e;
}
