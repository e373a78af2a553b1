/* Runs a container of tool_container.h to its end, and removes it. Threads: the loop's. */
#ifndef ORCA_AGENT_TOOLS_TOOL_RUN_H
#define ORCA_AGENT_TOOLS_TOOL_RUN_H

#include "orca-agent/tools/tool_container.h"

/* exit_code -1: it has not run to its end, and `error` may say why. */
typedef void tool_run_fn(void *arg, int exit_code, const char *error);
/* Takes the body. The callback may be called before this returns. */
void tool_run(struct agent_context *agent, const char *name, json_t *body, tool_run_fn *done, void *arg);

#endif
