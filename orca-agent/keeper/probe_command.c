/* Runs the command of an exec probe for the keeper. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/exec/exec_command.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/replies.h"
#include "orca-agent/secrets/probe_secrets.h"
#include "proto/keeper.pb-c.h"

#define MAX_OUTPUT ((size_t)16 << 20)
#define MAX_TIMEOUT_MS 600000u
#define TAIL 256u /* of the output, by keeper.proto */
#define QUICK (10 * NS_PER_SEC)

struct probe {
  struct keeper_context *ctx;
  struct bus_call *call; /* NULL: the keeper has disconnected */
  Keeper__Exec *request;
  json_t *env; /* of the container, where the command has references; else NULL */
};

static void answer(struct probe *p, const struct exec_result *result) {
  char output[EXEC_COMMAND_TAIL + 1];
  Keeper__ExecResult said = KEEPER__EXEC_RESULT__INIT;
  PB_SET(&said, exit_code, result->exit_code);
  PB_SET(&said, timed_out, result->timed_out);
  snprintf(output, sizeof output, "%s", result->output);
  probe_secrets_hide(p->env, output);
  size_t len = strlen(output);
  said.output = output + (len > TAIL ? len - TAIL : 0);
  Keeper__Reply reply = KEEPER__REPLY__INIT;
  reply.body_case = KEEPER__REPLY__BODY_EXEC;
  reply.exec = &said;
  bus_reply(p->call, &reply.base);
}

/* The keeper counts only ERR_UNPROCESSABLE against the container: see keeper.proto. */
static void finish(struct probe *p, const struct exec_result *result, bool was_checked) {
  struct err err = result->err ? *result->err : (struct err){0};
  probe_secrets_hide(p->env, err.msg);
  err.code = was_checked ? ERR_UNPROCESSABLE : ERR_UNAVAILABLE;

  if (!p->ctx->agent->closing)
    unchecked_note(&p->ctx->unchecked, p->ctx->agent, p->request->container_id, was_checked ? NULL : err.msg);

  if (p->call && result->err)
    bus_fail(p->call, &err);
  else if (p->call)
    answer(p, result);

  json_decref(p->env);
  pb_free(p->request);
  free(p);
}

/* Docker refuses a command for a container that is paused or has stopped, which is a result too. */
static void on_done(void *arg, const struct exec_result *result) {
  finish(arg, result, !result->err || result->err->code == ERR_CONFLICT);
}

static void start(struct probe *p, char *const *argv) {
  uint32_t timeout_ms = PB_GET(p->request, timeout_ms, 3000);
  if (timeout_ms == 0 || timeout_ms > MAX_TIMEOUT_MS)
    timeout_ms = MAX_TIMEOUT_MS;
  struct exec_command_options options = {.container = p->request->container_id,
                                         .argv = argv,
                                         .argc = p->request->n_argv,
                                         .timeout_ns = (int64_t)timeout_ms * NS_PER_MS,
                                         .counts_from_start = true,
                                         .max_output = MAX_OUTPUT,
                                         .done = on_done,
                                         .arg = p};
  exec_command_start(p->ctx->exec, &options);
}

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct probe *p = arg;
  struct err err;
  char **argv = NULL;
  if (reply->code != ERR_NONE) {
    err_set(&err, reply->code, "%s", reply->message);
  } else {
    p->env = json_incref(json_object_get(json_object_get(reply->json, "Config"), "Env"));
    argv = probe_secrets_fill(p->request->argv, p->request->n_argv, p->env, &err);
  }
  if (!argv) {
    finish(p, &(struct exec_result){.err = &err}, reply->code == ERR_NONE);
    return;
  }
  start(p, argv);
  probe_secrets_free(argv, p->request->n_argv);
}

void exec_run(struct keeper_context *ctx, struct bus_call *call, const Keeper__Exec *request, bool of_spec) {
  struct probe *p = xcalloc(1, sizeof *p);
  bool has_references = false;
  *p = (struct probe){.ctx = ctx, .request = (Keeper__Exec *)pb_clone(&request->base)};
  for (size_t n = 0; of_spec && n < request->n_argv; n++)
    has_references |= strstr(request->argv[n], "${") != NULL;
  reply_later(&p->call, call); /* without the keeper the command runs to its end, and its result is dropped */
  if (has_references)
    docker_ask(ctx->agent->docker, on_inspected, p, QUICK, NULL, "GET", "/containers/%s/json", request->container_id);
  else
    start(p, request->argv);
}
