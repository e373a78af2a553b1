/* Makes a commit on the newest one of the infra repository, and pushes it. Threads: none. */
#ifndef ORCA_GIT_INFRA_COMMIT_H
#define ORCA_GIT_INFRA_COMMIT_H

#include <jansson.h>

#include "common/err.h"

/* Changes the checkout in the folder "files", and appends the paths that it has written, from there on, to `paths`. The task also has "parent", the
 * checked-out commit. */
typedef int infra_edit_fn(const json_t *task, json_t *paths, struct err *err);

/* task: see main.c. The answer is {"commit"}, or {"error", "conflict"}. */
json_t *infra_commit_push(const json_t *task, infra_edit_fn *edit);

#endif
