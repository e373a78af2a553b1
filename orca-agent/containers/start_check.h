/* Checks host paths before each start: those of mounts, and of volumes that bind one. Docker resolves them at every start, and a symbolic link may
 * have been created since they were first checked. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_START_CHECK_H
#define ORCA_AGENT_CONTAINERS_START_CHECK_H

#include "orca-agent/containers/container_context.h"

/* Returns whether the instance has such a path, or may have one. */
bool start_check_needed(const struct container_context *ctx, const struct agent_action *act);
/* Calls go if the paths are valid, else reports the action as failed. */
void start_check(struct container_context *ctx, const struct agent_action *act,
                 void (*go)(struct container_context *ctx, const struct agent_action *act));

#endif
