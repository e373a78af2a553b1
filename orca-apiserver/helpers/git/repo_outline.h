/* Looks at a repository before a service is built from it. Threads: none. */
#ifndef ORCA_GIT_REPO_OUTLINE_H
#define ORCA_GIT_REPO_OUTLINE_H

#include <jansson.h>

/* request: see main.c. The answer is {"branch", "commit", "subject", "builder", "port"}, or {"error"}. A generated Dockerfile adds
 * "stack" and "warnings", or "problem". */
json_t *repo_outline_read(const json_t *request);

#endif
