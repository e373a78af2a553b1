/* Fetches the infra repository and makes the body of a deploy from its files. Threads: none. */
#ifndef ORCA_GIT_INFRA_REPO_H
#define ORCA_GIT_INFRA_REPO_H

#include <jansson.h>

#include "common/spec/faults.h"

/* main.c lists the keys of the request and of the answer. */
json_t *infra_repo_read(const json_t *request);
void answer_add_faults(const struct spec_faults *faults, json_t *answer); /* the first ones, as the strings of "faults" */

#endif
