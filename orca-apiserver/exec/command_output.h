/* Collects the end of the output, and the exit code, of a command that runs in an instance. Threads: pure functions. */
#ifndef ORCA_APISERVER_EXEC_COMMAND_OUTPUT_H
#define ORCA_APISERVER_EXEC_COMMAND_OUTPUT_H

#include "common/bus/pb.h"
#include "proto/node.pb-c.h"

#define COMMAND_TAIL 4096u

struct command_output {
  struct command_tail {
    char text[COMMAND_TAIL + 1];
    size_t len;
  } out, errors;
  bool has_exit_code;
  int exit_code;
};

/* Adds an item of a StartExec call. Returns false if it is not one. */
bool command_output_add(struct command_output *output, const uint8_t *item, size_t len);
void command_output_append(struct command_output *output, const Node__ExecOutput *exec); /* the same for an unpacked item */

#endif
