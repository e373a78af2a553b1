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
  char node[64];
  uint64_t session;
  struct command_output output;
};

struct command_pipe {
  struct controller *controller;
  struct side producer, consumer;
  struct command_pipe_status status;

  struct buf pending; /* produced, but not sent yet */
  struct bus_call *input;
  bool has_producer, consumer_started, input_closed, input_refused;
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

static void interrupt(struct side *side, const char *why) {
  side->output.has_exit_code = false;
  err_set(&side->pipe->status.interruption, ERR_UNAVAILABLE, "node %s: %.300s", side->node, why);
  finish(side);
}

static bool has_succeeded(const struct side *side) {
  return !side->call && side->output.has_exit_code && !side->output.exit_code;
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
    interrupt(&pipe->consumer, why->msg);
}

/* The end of the input is sent only after a complete dump, so that a truncated one is never taken for a success. */
static void send_pending(struct command_pipe *pipe) {
  static const struct bus_call_ops ops = {.done = on_input_done, .failed = on_input_failed};
  if (pipe->status.ended || !pipe->consumer_started || pipe->input || pipe->input_closed || pipe->input_refused)
    return;
  if (!pipe->pending.len && !has_succeeded(&pipe->producer))
    return;

  Node__ExecInput input = NODE__EXEC_INPUT__INIT;
  const ProtobufCBinaryData data = {pipe->pending.len < INPUT_MAX ? pipe->pending.len : INPUT_MAX, pipe->pending.data};
  PB_SET(&input, session, pipe->consumer.session);
  if (data.len)
    PB_SET(&input, data, data);
  else
    PB_SET(&input, eof, true);

  pipe->input = bus_call(bus_call_conn(pipe->consumer.call), NODE_CALL(EXEC_INPUT, exec_input, &input), 0, &ops, pipe);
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
    interrupt(&pipe->producer, "the agent sent too much data at once");
    return;
  }

  if (pipe->pending.len >= INPUT_MAX)
    bus_call_hold(pipe->producer.call);
  send_pending(pipe);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct side *side = arg;
  struct command_pipe *pipe = side->pipe;
  struct err err;
  AUTO_PB Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (!item || item->body_case != NODE__ITEM__BODY_EXEC) {
    interrupt(side, "the agent's response is invalid");
    return;
  }

  command_output_append(&side->output, item->exec);
  if (side == &pipe->producer) {
    take_produced(pipe, item->exec);
  } else if (item->exec->started && pipe->has_producer) {
    pipe->consumer_started = true;
    send_pending(pipe);
  }
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct side *side = arg;
  struct command_pipe *pipe = side->pipe;
  (void)body;
  (void)len;
  side->call = NULL;

  if (!side->output.has_exit_code)
    interrupt(side, "the agent did not report an exit code");
  else if (side == &pipe->producer && has_succeeded(side))
    send_pending(pipe);
  else if (has_succeeded(side) && pipe->has_producer && !pipe->input_closed)
    interrupt(side, "the command exited before the end of its input");
  else
    finish(side);
}

static void on_failed(void *arg, const struct err *why) {
  struct side *side = arg;
  side->call = NULL;
  interrupt(side, why->msg);
}

static int start_side(struct side *side, const struct instance_command *command, bool with_input, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  const struct controller_context *ctx = side->pipe->controller->ctx;
  const Model__Instance *instance = command->instance;

  snprintf(side->node, sizeof side->node, "%s", PB_STR(instance->node));
  struct bus_conn *agent = ctx->nodes->agent(ctx->host, side->node);
  if (!agent)
    return err_set(err, ERR_UNAVAILABLE, "node %s is not connected", side->node);
  if (crypto_random(&side->session, sizeof side->session, err) < 0)
    return -1;
  side->session |= 1;

  char id[INSTANCE_ID_MAX];
  instance_id(id, instance->project, instance->service, instance->number);
  AUTO(engine_command_fini)
  struct engine_command script = engine_command(engine_by_name("postgres"), command->action, &command->argument, command->argument != NULL);

  Node__StartExec start = NODE__START_EXEC__INIT;
  start.instance = id;
  start.argv = script.argv;
  start.n_argv = script.argc;
  PB_SET(&start, session, side->session);
  PB_SET(&start, stdin, with_input);
  side->call = bus_call(agent, NODE_CALL(START_EXEC, start_exec, &start), 0, &ops, side);
  return 0;
}

struct command_pipe *command_pipe_start(struct controller *controller, const struct instance_command *producer,
                                        const struct instance_command *command, struct err *err) {
  assert(command->instance && (!producer || producer->instance));
  struct command_pipe *pipe = xmalloc(sizeof *pipe);
  *pipe = (struct command_pipe){
      .controller = controller, .producer.pipe = pipe, .consumer.pipe = pipe, .pending = BUF_INIT(PENDING_MAX), .has_producer = producer != NULL};

  int rc = producer ? start_side(&pipe->producer, producer, false, err) : 0;
  if (rc == 0)
    rc = start_side(&pipe->consumer, command, pipe->has_producer, err);
  if (rc == 0)
    return pipe;

  command_pipe_free(pipe);
  return NULL;
}

const struct command_pipe_status *command_pipe_status(const struct command_pipe *pipe) {
  return &pipe->status;
}

void command_pipe_free(struct command_pipe *pipe) {
  if (!pipe)
    return;

  cancel_calls(pipe);
  buf_free(&pipe->pending);
  free(pipe);
}
