/* Makes host paths that are missing, as folders of root. The agent's user may not write there, so containers do it. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_HOST_FOLDERS_H
#define ORCA_AGENT_CONTAINERS_HOST_FOLDERS_H

#include "orca-agent/tools/link_check.h"

/* For the mounts of the assignment's spec that are among its new_paths. A path that [policy] refuses, or that has a link which leads nowhere, is left
 * to the checks that follow. The assignment is borrowed until `done` is called, which may be before this returns. */
void host_folders_make(struct agent_context *agent, const char *owner, const Node__Assignment *assigned, link_check_fn *done, void *arg);

#endif
