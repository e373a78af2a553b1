/* Looks at a repository before a service is built from it. Threads: none. */
#ifndef ORCA_GIT_REPO_OUTLINE_H
#define ORCA_GIT_REPO_OUTLINE_H

#include <jansson.h>

/* request: see main.c. The answer is {"branch", "commit", "subject", "builder", "port"}, or {"error"}. */
json_t *repo_outline_read(const json_t *request);

/* The first TCP port that the last stage with an EXPOSE names by a number; 0: none. Pure. */
unsigned repo_outline_port(const char *dockerfile);

#endif
