/* Decides what a client's session with a one-off container does next, until the container has started. Threads: pure functions. */
#ifndef ORCA_AGENT_EXEC_ATTACH_STEP_H
#define ORCA_AGENT_EXEC_ATTACH_STEP_H

#include "common/err.h"
#include "orca-agent/core/core.h"

enum attach_step {
  ATTACH_WAIT,
  ATTACH_CONNECT, /* attach to the instance's container, which is new or has replaced the attached one */
  ATTACH_STARTED,
  ATTACH_FAILED, /* err is set */
};

/* i: NULL if the node no longer has the instance. attached: the ID of the session's container, or "". */
enum attach_step attach_step(const struct agent_instance *i, const char *attached, struct err *err);

#endif
