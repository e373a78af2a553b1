/* Project names that are reserved for sandboxes. No request can see or change such a project. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SANDBOX_NAME_H
#define ORCA_COMMON_SPEC_SANDBOX_NAME_H

#include <stdbool.h>
#include <string.h>

#define SANDBOX_PREFIX "orca-sandbox--"
#define SANDBOX_OPERATION_OWNER "operation " /* starts Sandbox.owner, before the operation's ID */

static inline bool project_is_sandbox(const char *project) {
  return project && strncmp(project, SANDBOX_PREFIX, strlen(SANDBOX_PREFIX)) == 0;
}

#endif
