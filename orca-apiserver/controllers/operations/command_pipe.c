#include "orca-apiserver/controllers/operations/command_pipe.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/rest/calls.h"

#define INPUT_MAX ((size_t)64 << 10) /* the agent's limit for one ExecInput */
#define PENDING_MAX (4 * INPUT_MAX)

struct side {
  struct command_pipe *pipe;
  struct bus_call *call;
  char node[64], instance[INSTANCE_ID_MAX];
  uint64_t session;
  bool started;
  struct command_output output;
};

struct command_pipe {
  struct controller *controller;
  struct side producer, consumer;
  struct command_pipe_status status;
  char *operation;
  uint32_t attempt;

  struct buf pending; /* produced, but not sent yet */
  struct bus_call *input;
  bool has_producer, resumes, input_closed, input_refused;
};

static void cancel_calls(struct command_pipe *pipe) {
  bus_call_cancel(TAKE(pipe->input));
  bus_call_cancel(TAKE(pipe->producer.call));
  bus_call_cancel(TAKE(pipe->consumer.call));
}

static void finish(struct side *side) {
  struct command_pipe *pipe = side->pipe;
  cancel_calls(pipe);

  pipe->status.ended = true;
  pipe->status.of_producer = side == &pipe->producer;
  pipe->status.output = &side->output;
  controller_run_within(pipe->controller, 0);
}

static void interrupt(struct side *side, enum err_code code, const char *why) {
  side->output.has_exit_code = false;
  err_set(&side->pipe->status.interruption, code, "node %s: %.300s", side->node, why);
  finish(side);
}

static bool has_succeeded(const struct side *side) {
  return side->output.has_exit_code && !side->output.exit_code;
}

/* ---- the consumer's input ---- */

static void send_pending(struct command_pipe *pipe);

static void on_input_done(void *arg, const uint8_t *body, size_t len) {
  struct command_pipe *pipe = arg;
  (void)body;
  (void)len;

  pipe->input = NULL;
  send_pending(pipe);
}

/* If the command has exited, its stream reports why. */
static void on_input_failed(void *arg, const struct err *why) {
  struct command_pipe *pipe = arg;
  pipe->input = NULL;
  pipe->input_refused = true;

  if (why->code != ERR_NOT_FOUND)
    interrupt(&pipe->consumer, why->code, why->msg);
}

static void send_input(struct command_pipe *pipe, Node__ExecInput *input) {
  static const struct bus_call_ops ops = {.done = on_input_done, .failed = on_input_failed};
  PB_SET(input, session, pipe->consumer.session);
  pipe->input = bus_call(bus_call_conn(pipe->consumer.call), NODE_CALL(EXEC_INPUT, exec_input, input), 0, &ops, pipe);
}

/* The end of the input is sent only after a complete dump, so that a truncated one is never taken for a success. */
static void send_pending(struct command_pipe *pipe) {
  if (pipe->status.ended || !pipe->consumer.started || pipe->input || pipe->input_closed || pipe->input_refused)
    return;
  if (!pipe->pending.len && !has_succeeded(&pipe->producer))
    return;

  Node__ExecInput input = NODE__EXEC_INPUT__INIT;
  const ProtobufCBinaryData data = {pipe->pending.len < INPUT_MAX ? pipe->pending.len : INPUT_MAX, pipe->pending.data};
  if (data.len)
    PB_SET(&input, data, data);
  else
    PB_SET(&input, eof, true);

  send_input(pipe, &input);
  pipe->input_closed = !data.len;
  pipe->status.bytes += data.len;
  buf_consume(&pipe->pending, data.len);

  if (pipe->producer.call && pipe->pending.len < INPUT_MAX)
    bus_call_resume(pipe->producer.call);
}

/* ---- the commands ---- */

static void take_produced(struct command_pipe *pipe, const Node__ExecOutput *exec) {
  if (!exec->out.len)
    return;

  buf_add(&pipe->pending, exec->out.data, exec->out.len);
  if (buf_failed(&pipe->pending)) {
    interrupt(&pipe->producer, ERR_TOO_LARGE, "the agent sent too much data at once");
    return;
  }

  if (pipe->pending.len >= INPUT_MAX)
    bus_call_hold(pipe->producer.call);
  send_pending(pipe);
}

static void resume_side(struct side *side);

/* The consumer's agent knows how much of the dump has arrived. */
static void resume_producer(struct command_pipe *pipe, const Node__ExecOutput *consumer) {
  pipe->status.bytes = consumer->input_offset;
  pipe->input_closed = consumer->input_closed;
  if (pipe->input_closed)
    return;

  /* The response to an empty input grants credit for the next one. */
  Node__ExecInput empty = NODE__EXEC_INPUT__INIT;
  send_input(pipe, &empty);
  resume_side(&pipe->producer);
}

static void on_started(struct side *side, const Node__ExecOutput *exec) {
  struct command_pipe *pipe = side->pipe;
  side->started = true;

  if (pipe->resumes && side == &pipe->consumer)
    resume_producer(pipe, exec);
  pipe->status.running = pipe->consumer.started && (pipe->producer.started || pipe->input_closed);
  send_pending(pipe);
}

static void on_exited(struct side *side) {
  struct command_pipe *pipe = side->pipe;

  if (side == &pipe->producer && has_succeeded(side))
    send_pending(pipe);
  else if (has_succeeded(side) && pipe->has_producer && !pipe->input_closed)
    interrupt(side, ERR_CONFLICT, "the command exited before the end of its input");
  else
    finish(side);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct side *side = arg;
  struct err err;
  AUTO_PB Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (!item || item->body_case != NODE__ITEM__BODY_EXEC) {
    interrupt(side, ERR_INVALID, "the agent's response is invalid");
    return;
  }

  command_output_append(&side->output, item->exec);
  if (item->exec->started)
    on_started(side, item->exec);
  else if (item->exec->has_exit_code)
    on_exited(side);
  else if (side == &side->pipe->producer)
    take_produced(side->pipe, item->exec);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct side *side = arg;
  (void)body;
  (void)len;

  side->call = NULL;
  if (!side->output.has_exit_code)
    interrupt(side, ERR_INVALID, "the agent did not report an exit code");
}

static void on_failed(void *arg, const struct err *why) {
  struct side *side = arg;
  side->call = NULL;

  if (!has_succeeded(side)) /* otherwise the whole dump has arrived */
    interrupt(side, why->code, why->msg);
}

static const struct bus_call_ops side_ops = {.done = on_done, .failed = on_failed, .item = on_item};

static struct bus_conn *agent_of(const struct side *side) {
  const struct controller_context *ctx = side->pipe->controller->ctx;
  return ctx->nodes->agent(ctx->host, side->node);
}

static void resume_side(struct side *side) {
  struct command_pipe *pipe = side->pipe;
  struct bus_conn *agent = agent_of(side);
  if (!agent) {
    interrupt(side, ERR_UNAVAILABLE, "the agent is not connected");
    return;
  }

  Node__ResumeExec resume = NODE__RESUME_EXEC__INIT;
  resume.instance = side->instance;
  resume.operation = pipe->operation;
  PB_SET(&resume, attempt, pipe->attempt);
  PB_SET(&resume, session, side->session);
  if (side == &pipe->producer)
    PB_SET(&resume, output_offset, pipe->status.bytes);
  side->call = bus_call(agent, NODE_CALL(RESUME_EXEC, resume_exec, &resume), 0, &side_ops, side);
}

static void start_side(struct side *side, const struct instance_command *command) {
  struct command_pipe *pipe = side->pipe;
  AUTO(engine_command_fini)
  struct engine_command script = engine_command(engine_by_name("postgres"), command->action, &command->argument, command->argument != NULL);

  Node__StartExec start = NODE__START_EXEC__INIT;
  start.instance = side->instance;
  start.argv = command->argc ? command->argv : script.argv;
  start.n_argv = command->argc ? command->argc : script.argc;
  start.env = command->env;
  start.n_env = command->env_count;
  start.operation = pipe->operation;
  PB_SET(&start, attempt, pipe->attempt);
  PB_SET(&start, session, side->session);
  PB_SET(&start, stdin, pipe->has_producer && side == &pipe->consumer);
  side->call = bus_call(agent_of(side), NODE_CALL(START_EXEC, start_exec, &start), 0, &side_ops, side);
}

static int prepare_side(struct side *side, const Model__Instance *instance, struct err *err) {
  snprintf(side->node, sizeof side->node, "%s", PB_STR(instance->node));
  instance_id(side->instance, instance->project, instance->service, instance->number);
  if (!agent_of(side))
    return err_set(err, ERR_UNAVAILABLE, "node %s is not connected", side->node);
  if (crypto_random(&side->session, sizeof side->session, err) < 0)
    return -1;

  side->session |= 1;
  return 0;
}

struct command_pipe *command_pipe_start(struct controller *controller, const struct command_pipe_request *request, struct err *err) {
  const struct instance_command *producer = request->producer, *consumer = request->consumer;
  assert(consumer->instance && (producer ? producer->instance && request->attempt : !request->attempt && !request->resumes));

  struct command_pipe *pipe = xmalloc(sizeof *pipe);
  *pipe = (struct command_pipe){.controller = controller,
                                .producer.pipe = pipe,
                                .consumer.pipe = pipe,
                                .operation = xstrdup(request->operation),
                                .attempt = request->attempt,
                                .pending = BUF_INIT(PENDING_MAX),
                                .has_producer = producer != NULL,
                                .resumes = request->resumes};
  if ((producer && prepare_side(&pipe->producer, producer->instance, err) < 0) || prepare_side(&pipe->consumer, consumer->instance, err) < 0) {
    command_pipe_free(pipe);
    return NULL;
  }

  if (pipe->resumes) {
    resume_side(&pipe->consumer);
    return pipe;
  }

  if (producer)
    start_side(&pipe->producer, producer);
  start_side(&pipe->consumer, consumer);
  return pipe;
}

const struct command_pipe_status *command_pipe_status(const struct command_pipe *pipe) {
  return &pipe->status;
}

void command_pipe_free(struct command_pipe *pipe) {
  if (!pipe)
    return;

  cancel_calls(pipe);
  buf_free(&pipe->pending);
  free(pipe->operation);
  free(pipe);
}
