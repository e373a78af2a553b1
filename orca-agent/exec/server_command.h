/* Passes a container's command to the scripts of database engines (common/spec/engines/README.md), which look for the server's port and password
 * in it. Threads: pure functions. */
#ifndef ORCA_AGENT_EXEC_SERVER_COMMAND_H
#define ORCA_AGENT_EXEC_SERVER_COMMAND_H

#include <jansson.h>
#include <stdbool.h>

/* Returns whether the request, the body that creates an exec in Docker, runs an engine's script and still lacks the command. */
bool server_command_is_missing(const json_t *request);
/* Adds the command to the request's environment. `container` is Docker's inspection of the container. */
void server_command_add(json_t *request, const json_t *container);

#endif
