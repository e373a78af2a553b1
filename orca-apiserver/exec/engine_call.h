/* Runs one command of a database engine in an instance, and collects its result. Threads: the loop's. */
#ifndef ORCA_APISERVER_EXEC_ENGINE_CALL_H
#define ORCA_APISERVER_EXEC_ENGINE_CALL_H

#include "common/spec/engines/engine.h"
#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/exec/command_output.h"

struct engine_call {
  const struct controller_context *ctx;
  void (*ended)(void *arg);
  void *arg;

  struct bus_call *running; /* NULL after the command has ended */
  struct command_output output;
  struct err failure; /* why the command has no exit code */
};

/* A timeout of 0 sets no limit. If the command cannot start, this sets `failure` and returns -1 without calling `ended`. */
int engine_call_start(struct engine_call *call, const Model__Instance *instance, const struct engine_command *command, int64_t timeout_ns);
/* Ends a running command without calling `ended`. */
void engine_call_cancel(struct engine_call *call);
/* Returns the message, followed by the command's output or `failure`, without the project's secrets. The caller frees it. */
char *engine_call_quote(const struct engine_call *call, const char *project, const char *message);

#endif
