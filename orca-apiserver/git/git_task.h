/* Runs orca-git for one task: a child process, so that git and the network can't hold up the loop. Threads: the loop's. */
#ifndef ORCA_APISERVER_GIT_TASK_H
#define ORCA_APISERVER_GIT_TASK_H

#include <jansson.h>
#include <limits.h>

#include "orca-apiserver/rest/api.h"

struct git_task;
/* Called once; answer is borrowed. err: the program had no result. The task is freed when it returns. */
typedef void git_task_fn(void *arg, json_t *answer, const struct err *err);

/* Takes request; orca-git/main.c lists its keys. */
struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err);
void git_task_cancel(struct git_task *task); /* without a callback; takes NULL */

/* Makes the folder in which orca-git works: below that of the proxy's socket, which is the apiserver's own. */
int git_home(const struct api *api, char home[PATH_MAX], struct err *err);
/* Makes a folder in it, for a task that may run at the same time as a fetch. */
int git_own_home(const struct api *api, const char *name, char home[PATH_MAX], struct err *err);

#endif
