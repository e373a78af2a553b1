/* Finds out whether a container has ended by itself. Its exit code does not say: many programs end with 0 at SIGTERM, as at a reboot. Docker's log of
 * events does: it has a `kill` before the `die` of a container that was stopped, and it begins empty when Docker starts. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_EXIT_CHECK_H
#define ORCA_AGENT_CONTAINERS_EXIT_CHECK_H

#include "orca-agent/containers/container_context.h"

/* Whether the answer to an inspection has to wait for the check. */
bool exit_check_needed(const struct container_context *ctx, const struct agent_action *act, const struct agent_container *c);
/* Answers the inspection with a copy of `c` that has `interrupted` set. */
void exit_check(struct container_context *ctx, const struct agent_action *act, const struct agent_container *c);

#endif
