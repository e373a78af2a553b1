/* Gives a context without a Dockerfile one from the node's nixpacks. The sources are a stranger's, so that runs in a container without a network or
 * privileges, which sees only them and the node's programs. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_PLANNER_H
#define ORCA_AGENT_BUILDS_BUILD_PLANNER_H

#include <stdint.h>

#include "orca-agent/context.h"

/* error: NULL when the archive has a Dockerfile now. The container has ended. Call build_planner_stop() then, too. */
typedef void build_planner_fn(void *arg, const char *error);
struct build_planner;
bool build_planner_is_installed(void);
/* archive: the file, which is rewritten. memory: bytes, with the unpacked sources. Never calls back before it returns. */
struct build_planner *build_planner_start(struct agent_context *agent, const char *archive, uint64_t memory, build_planner_fn *done, void *arg);
void build_planner_stop(struct build_planner *planner); /* takes NULL */

/* `orca-agent plan-build`: what runs in the container. Returns the exit code. */
int build_planner_main(void);

#endif
