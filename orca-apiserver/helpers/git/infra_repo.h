/* Fetches the infra repository and makes the body of a deploy from its files. Threads: none. */
#ifndef ORCA_GIT_INFRA_REPO_H
#define ORCA_GIT_INFRA_REPO_H

#include <jansson.h>

/* main.c lists the keys of the request and of the answer. */
json_t *infra_repo_read(const json_t *request);

#endif
