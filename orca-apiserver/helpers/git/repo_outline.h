/* Looks at a repository before a service is built from it. Threads: none. */
#ifndef ORCA_GIT_REPO_OUTLINE_H
#define ORCA_GIT_REPO_OUTLINE_H

#include <jansson.h>

#include "common/err.h"

/* request: see main.c. The answer is {"branch", "commit", "subject", "builder", "port"}, or {"error"}. A generated Dockerfile adds
 * "stack" and "warnings", or "problem". */
json_t *repo_outline_read(const json_t *request);
/* Adds "builder" and "port" for a directory of the commit that commit_write_files() has written. */
int repo_outline_describe(const char *context, json_t *answer, struct err *err);

#endif
