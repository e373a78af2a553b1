/* Joins the core and Docker: starts each action, and passes Docker's events to the core. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_AGENT_DOCKER_H
#define ORCA_AGENT_CONTAINERS_AGENT_DOCKER_H

#include "orca-agent/containers/container_context.h"

void agent_docker_start(struct container_context *ctx);
void agent_docker_do(struct container_context *ctx, const struct agent_action *act);
/* container_action.c: starts the container. Its secret files must exist. */
void agent_docker_start_container(struct container_context *ctx, const struct agent_action *act);
/* agent_prepare.c: prepares the files, secrets and volumes of a container that is about to be created. */
void agent_prepare(struct container_context *ctx, const struct agent_action *act);

#endif
