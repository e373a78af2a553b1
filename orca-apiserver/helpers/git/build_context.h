/* The context of a build from a repository. Threads: none. */
#ifndef ORCA_GIT_BUILD_CONTEXT_H
#define ORCA_GIT_BUILD_CONTEXT_H

#include <jansson.h>

/* request: {"home", "repo", "branch", "key", "known_hosts", "context", "dockerfile", "last"}. Writes the archive to "context.tar" in the home, unless
 * the newest commit is `last`. Returns {"commit", "subject", "known_hosts", "packed", "error"}. */
json_t *build_context_read(const json_t *request);

#endif
