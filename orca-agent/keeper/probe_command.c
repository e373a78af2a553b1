/* Runs the command of an exec probe for the keeper. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/exec/exec_command.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/replies.h"
#include "proto/keeper.pb-c.h"

#define MAX_OUTPUT ((size_t)16 << 20)
#define MAX_TIMEOUT_MS 600000u
#define TAIL 256u /* of the output, by keeper.proto */

struct probe {
  struct bus_call *call; /* NULL: the keeper has disconnected */
};

static void on_done(void *arg, const struct exec_result *result) {
  struct probe *p = arg;
  if (p->call && result->err) {
    bus_fail(p->call, result->err);
  } else if (p->call) {
    Keeper__ExecResult said = KEEPER__EXEC_RESULT__INIT;
    PB_SET(&said, exit_code, result->exit_code);
    PB_SET(&said, timed_out, result->timed_out);
    size_t len = strlen(result->output);
    said.output = (char *)(uintptr_t)(result->output + (len > TAIL ? len - TAIL : 0));
    Keeper__Reply reply = KEEPER__REPLY__INIT;
    reply.body_case = KEEPER__REPLY__BODY_EXEC;
    reply.exec = &said;
    bus_reply(p->call, &reply.base);
  }
  free(p);
}

void exec_run(struct agent *a, struct bus_call *call, const char *container, char *const *argv, size_t argc, uint32_t timeout_ms) {
  if (timeout_ms == 0 || timeout_ms > MAX_TIMEOUT_MS)
    timeout_ms = MAX_TIMEOUT_MS;
  struct probe *p = xcalloc(1, sizeof *p);
  struct exec_command_options options = {.container = container,
                                         .argv = argv,
                                         .argc = argc,
                                         .timeout_ns = (int64_t)timeout_ms * NS_PER_MS,
                                         .max_output = MAX_OUTPUT,
                                         .done = on_done,
                                         .arg = p};
  exec_command_start(a, &options);
  reply_later(&p->call, call); /* without the keeper the command runs to its end, and its result is dropped */
}
