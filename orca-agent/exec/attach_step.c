#include "orca-agent/exec/attach_step.h"

#include <string.h>

enum attach_step attach_step(const struct agent_instance *i, const char *attached, struct err *err) {
  bool is_attached = i && *attached && strcmp(i->c.id, attached) == 0;
  if (is_attached && i->ran)
    return ATTACH_STARTED;

  if (!i || i->want != AGENT_WANT_RUN) {
    err_set(err, ERR_CANCELLED, "the one-off container was stopped before it started");
    return ATTACH_FAILED;
  }
  if (i->ran) {
    err_set(err, ERR_CONFLICT, "the one-off container has already started, and cannot be attached to again: start a new one");
    return ATTACH_FAILED;
  }

  /* The agent would retry, but a user is waiting for the result. */
  if (i->phase == MODEL__PHASE__PHASE_FAILED) {
    err_set(err, ERR_UNPROCESSABLE, "failed to start the one-off container: %s", i->reason);
    return ATTACH_FAILED;
  }

  return !is_attached && i->c.state == AGENT_C_CREATED && i->op == AGENT_OP_NONE ? ATTACH_CONNECT : ATTACH_WAIT;
}
