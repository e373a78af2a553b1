/* Runs orca-git for one task: another process, so that git and the network neither hold up the loop nor come near the keys. Threads: the loop's. */
#ifndef ORCA_APISERVER_GIT_TASK_H
#define ORCA_APISERVER_GIT_TASK_H

#include <jansson.h>
#include <limits.h>

#include "common/loop.h"
#include "common/spec/node_config.h"

struct git_task;
/* Called once; answer is borrowed. err: the program had no result. The task is freed when it returns. */
typedef void git_task_fn(void *arg, json_t *answer, const struct err *err);

/* Takes request; orca-apiserver/helpers/git/main.c lists its keys. Its "home" is replaced by an empty folder of this task alone, which goes with the
 * task. ERR_BUSY: too many tasks wait. */
struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err);
/* For "build": the archive is written to `file`, which the caller keeps open until the end. */
struct git_task *git_task_start_with_file(struct loop *loop, json_t *request, int file, git_task_fn *done, void *arg, struct err *err);
void git_task_cancel(struct git_task *task); /* without a callback; takes NULL */

/* Makes the folder below which orca-git works where it is a child of this process: in that of the proxy's socket, which is the apiserver's own. */
int git_home(const struct node_config *config, char home[PATH_MAX], struct err *err);

#endif
