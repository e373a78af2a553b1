/* Answers FindPaths. A path that is hidden from the agent's user is tested in a container. Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_PATH_QUERY_H
#define ORCA_AGENT_GATEWAY_PATH_QUERY_H

#include "orca-agent/context.h"

void path_query(struct agent_context *agent, const Node__FindPaths *request, struct bus_call *call);

#endif
