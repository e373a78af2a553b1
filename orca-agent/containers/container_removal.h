/* Removes the container of an action with its anonymous volumes, except for tracked image volumes. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_CONTAINER_REMOVAL_H
#define ORCA_AGENT_CONTAINERS_CONTAINER_REMOVAL_H

#include "orca-agent/containers/container_context.h"

/* Copies the action. Never calls back before it returns. */
void container_remove(struct container_context *ctx, const struct agent_action *act, docker_done_fn *done, void *arg);

#endif
