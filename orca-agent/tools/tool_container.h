/* A container for a task of the agent on volumes: an empty image with the node's own programs, read-only, without a network unless `host` says so.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_TOOLS_TOOL_CONTAINER_H
#define ORCA_AGENT_TOOLS_TOOL_CONTAINER_H

#include <jansson.h>

#include "orca-agent/context.h"

#define TOOL_CONTAINER_AGENT "/orca-agent"

json_t *tool_container_bind(const char *source, const char *target, bool read_only); /* an item of `mounts` */
json_t *tool_container_volume(const char *name, const char *target);                 /* likewise; the volume must exist */
/* Makes the agent's program available to a container that starts another program. */
void tool_container_bind_agent(json_t *mounts);
/* The body for a program that runs as root without capabilities; program NULL: the agent's own. host: members of HostConfig that are added or
 * replaced. Takes args, mounts and host. */
json_t *tool_container_json(const struct agent_core *core, const char *program, json_t *args, json_t *mounts, json_t *host);

/* id: ""; or the container, which may exist even after an error. error: "" when it runs. */
typedef void tool_container_fn(void *arg, const char *id, const char *error);
/* Removes what has the name, then creates and starts the container. body: of tool_container_json(); taken, NULL is an error. The
 * callback may be called before this returns. */
void tool_container_start(struct agent_context *agent, const char *name, json_t *body, tool_container_fn *done, void *arg);
/* The same without the start. */
void tool_container_create(struct agent_context *agent, const char *name, json_t *body, tool_container_fn *done, void *arg);

#endif
