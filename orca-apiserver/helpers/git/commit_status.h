/* Shows the result of a deploy at the commit on the git host. Threads: none. */
#ifndef ORCA_GIT_COMMIT_STATUS_H
#define ORCA_GIT_COMMIT_STATUS_H

#include <jansson.h>
#include <stddef.h>

#include "common/err.h"

#define COMMIT_STATUS_URL_MAX 1024

/* The address of the host's API for statuses of this commit. Pure. */
int commit_status_url(const char *host, const char *repo, const char *commit, char out[COMMIT_STATUS_URL_MAX], struct err *err);
/* main.c lists the keys of the request and of the answer. */
json_t *commit_status_post(const json_t *request);
/* The host's word for pending, running, success or failure. Pure. */
const char *commit_status_state(const char *host, const char *state);

#endif
