/* Creates an exec in Docker once its container is not paused. The scripts of database engines (common/spec/engines/README.md) also get the
 * container's command, in which they look for the server's port and password. Threads: the loop's. */
#ifndef ORCA_AGENT_EXEC_EXEC_CREATE_H
#define ORCA_AGENT_EXEC_EXEC_CREATE_H

#include <jansson.h>

#include "orca-agent/docker/docker.h"

struct exec_context;
struct exec_create;

/* Takes the request body, and borrows the container's ID. Calls `done` once with Docker's reply, never before it returns. */
struct exec_create *exec_create_start(struct exec_context *ctx, const char *container, json_t *request, docker_done_fn *done, void *arg);
/* Cancels a pending creation. Accepts NULL, and may be called from `done`. */
void exec_create_free(struct exec_create *creation);

#endif
