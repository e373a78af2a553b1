/* Runs a command in an instance, optionally with the output of a command in another instance as its input. The data passes through this master
 * with flow control, and is not stored. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_OPERATIONS_COMMAND_PIPE_H
#define ORCA_APISERVER_CONTROLLERS_OPERATIONS_COMMAND_PIPE_H

#include "common/spec/engines/engine.h"
#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/exec/command_output.h"

struct instance_command {
  const Model__Instance *instance;
  enum engine_action action; /* of PostgreSQL */
  const char *argument;      /* may be NULL */
};

struct command_pipe_status {
  bool ended;
  bool of_producer;                    /* the producer has failed */
  const struct command_output *output; /* of the command that decided the result. Without an exit code, it was interrupted */
  struct err interruption;
  uint64_t bytes;
};

struct command_pipe;

/* producer may be NULL. Runs the controller when the pipe has ended. Returns NULL if an agent is not connected. */
struct command_pipe *command_pipe_start(struct controller *controller, const struct instance_command *producer,
                                        const struct instance_command *command, struct err *err);
const struct command_pipe_status *command_pipe_status(const struct command_pipe *pipe);
void command_pipe_free(struct command_pipe *pipe); /* terminates the commands; accepts NULL */

#endif
