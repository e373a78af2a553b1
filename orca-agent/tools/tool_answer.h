/* Runs a tool container whose program answers with one line on stdout. Threads: the loop's. */
#ifndef ORCA_AGENT_TOOLS_TOOL_ANSWER_H
#define ORCA_AGENT_TOOLS_TOOL_ANSWER_H

#include "orca-agent/tools/tool_container.h"

#define TOOL_OK "ok"
#define TOOL_ERROR "error: " /* and why */

/* line: without its end. When the container has failed in another way, it begins with TOOL_ERROR too. */
typedef void tool_answer_fn(void *arg, const char *line);
/* name, body: as for tool_container_start(). stays: the program goes on after its answer, and the caller removes the container; else it is removed
 * before the callback. The callback may be called before this returns. */
void tool_answer_ask(struct agent_context *agent, const char *name, json_t *body, bool stays, tool_answer_fn *done, void *arg);
const char *tool_answer_error(const char *line); /* borrowed from it; NULL: it is no error */

#endif
