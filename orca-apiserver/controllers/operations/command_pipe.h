/* Runs a command in an instance, optionally with the output of a command in another instance as its input. The data passes through this master
 * with flow control, and is not stored. The agents keep the position of a pipe, so any master can resume it. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_COMMAND_PIPE_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_COMMAND_PIPE_H

#include "common/spec/engines/engine.h"
#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/exec/command_output.h"

struct instance_command {
  const Model__Instance *instance;
  enum engine_action action; /* of PostgreSQL */
  const char *argument;      /* may be NULL */

  char **argv; /* replaces the action, unless argc is 0 */
  size_t argc;
  char **env; /* NAME=VALUE */
  size_t env_count;
  int64_t timeout_ms; /* of task_command(). 0: two minutes, during which the operation cannot be cancelled */
  bool once;          /* task_command() does not repeat it after an interruption */
};

struct command_pipe_request {
  const char *operation;                   /* ID. Its earlier commands in the same instances are terminated */
  const struct instance_command *producer; /* may be NULL */
  const struct instance_command *consumer;
  uint32_t attempt; /* with a producer, not 0: identifies the pipe */
  bool resumes;     /* attaches to the commands of that attempt instead of starting them */
};

struct command_pipe_status {
  bool running; /* both commands have responded */
  bool ended;
  bool of_producer;                    /* the producer has failed */
  const struct command_output *output; /* of the command that decided the result. Without an exit code, it was interrupted */
  struct err interruption;             /* ERR_UNAVAILABLE: the commands may still be running */
  uint64_t bytes;
};

struct command_pipe;

/* Runs the controller when the pipe has ended. Returns NULL, and starts nothing, if an agent is not connected. */
struct command_pipe *command_pipe_start(struct controller *controller, const struct command_pipe_request *request, struct err *err);
const struct command_pipe_status *command_pipe_status(const struct command_pipe *pipe);
/* Terminates a single command. The two commands of a pipe wait to be resumed, until the operation's next commands. Accepts NULL. */
void command_pipe_free(struct command_pipe *pipe);

#endif
