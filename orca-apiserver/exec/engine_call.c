#include "orca-apiserver/exec/engine_call.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/rest/calls.h"

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct engine_call *call = arg;
  if (!command_output_add(&call->output, body, len))
    err_set(&call->failure, ERR_INVALID, "the agent's response is invalid");
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct engine_call *call = arg;
  (void)body;
  (void)len;

  call->running = NULL;
  call->ended(call->arg);
}

static void on_failed(void *arg, const struct err *why) {
  struct engine_call *call = arg;
  call->failure = *why;
  on_done(call, NULL, 0);
}

int engine_call_start(struct engine_call *call, const Model__Instance *instance, const struct engine_command *command, int64_t timeout_ns) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  assert(!call->running);
  call->output = (struct command_output){0};
  call->failure = (struct err){0};

  struct bus_conn *agent = call->ctx->nodes->agent(call->ctx->host, instance->node);
  if (!agent)
    return err_set(&call->failure, ERR_UNAVAILABLE, "node %s is not connected", instance->node);

  uint64_t session;
  if (crypto_random(&session, sizeof session, &call->failure) < 0)
    return -1;

  char id[INSTANCE_ID_MAX];
  instance_id(id, instance->project, instance->service, instance->number);

  Node__StartExec start = NODE__START_EXEC__INIT;
  start.instance = id;
  start.argv = command->argv;
  start.n_argv = command->argc;
  PB_SET(&start, session, session | 1);
  call->running = bus_call(agent, NODE_CALL(START_EXEC, start_exec, &start), timeout_ns, &ops, call);
  return 0;
}

void engine_call_cancel(struct engine_call *call) {
  bus_call_cancel(TAKE(call->running));
}

char *engine_call_quote(const struct engine_call *call, const char *project, const char *message) {
  const struct command_output *o = &call->output;
  AUTO_FREE char *text =
      o->has_exit_code ? xasprintf("%.*s%.*s", (int)o->out.len, o->out.text, (int)o->errors.len, o->errors.text) : xstrdup(call->failure.msg);

  return with_quoted_output(call->ctx->cache, call->ctx->keyring, project, message,
                            (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text});
}
