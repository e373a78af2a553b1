/* Runs a command in a container to its end: creates and starts it, passes on its output, then requests its exit code. After the timeout the agent
 * kills its processes itself, because Docker has no call for that. If its end is not known, its mark stays and the next agent ends it.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_EXEC_COMMAND_H
#define ORCA_AGENT_EXEC_EXEC_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

struct exec_context;
struct exec_command;

#define EXEC_COMMAND_TAIL 512u

struct exec_result {
  const struct err *err; /* NULL: the command has run, with this exit code */
  int32_t exit_code;
  bool timed_out;     /* or it was ended */
  const char *output; /* its last EXEC_COMMAND_TAIL bytes, printable */
};

struct exec_command_options {
  const char *container;
  char *const *argv;
  size_t argc;
  const char *const *env; /* "NAME=value", ends with NULL; NULL: only the container's */
  int64_t timeout_ns;
  bool counts_from_start; /* of its process: time that Docker takes is added, and only a process that is seen to run can time out */
  bool errors_only;       /* exec_result.output: only of stderr */
  size_t max_output;      /* a command that writes more is ended; 0: no limit */
  void (*output)(void *arg, int stream, const uint8_t *data, size_t len); /* 1: stdout, 2: stderr; may be NULL */
  void (*done)(void *arg, const struct exec_result *result);
  void *arg;
};
/* Copies what it needs. done is called exactly once, never before this returns. */
struct exec_command *exec_command_start(struct exec_context *ctx, const struct exec_command_options *options);
void exec_command_end(struct exec_command *command); /* kills it, as after its timeout; done is called later */

#endif
