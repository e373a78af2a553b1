/* Checks that paths of the host have no symbolic link, before Docker mounts them. What is hidden from the agent's user, such as a path below /root, a
 * container examines that has only that folder, read-only. Threads: the loop's. */
#ifndef ORCA_AGENT_TOOLS_LINK_CHECK_H
#define ORCA_AGENT_TOOLS_LINK_CHECK_H

#include "orca-agent/context.h"

typedef void link_check_fn(void *arg, enum err_code code, const char *why);
/* paths: an array of strings; taken. owner: the name or id of the container that they are for, which has one check at a time. The callback may be
 * called before this returns. */
void link_check(struct agent_context *agent, const char *owner, json_t *paths, link_check_fn *done, void *arg);

#define LINK_CHECK_FOLDER "/hidden"
/* The body of a tool's container that has the first `seen` bytes of the path, or for 0 the root, at LINK_CHECK_FOLDER. Takes args. */
json_t *link_check_tool(const struct agent_core *core, const char *path, size_t seen, const char *program, json_t *args, bool read_only);
/* One that ends with 0 if no part of the rest is a link, and the path exists or not, as the caller expects. */
json_t *link_check_test(const struct agent_core *core, const char *path, size_t seen, bool exists);

#endif
