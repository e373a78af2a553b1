/* What commands in containers need. Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_EXEC_CONTEXT_H
#define ORCA_AGENT_EXEC_EXEC_CONTEXT_H

#include "orca-agent/context.h"

struct exec_context {
  struct agent_context *agent;
  struct volume_context *volumes;

  struct exec_marks *marks;
  struct pipe_sessions *pipes;
};

#endif
