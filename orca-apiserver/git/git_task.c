#include "orca-apiserver/git/git_task.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/subprocess.h"
#include "orca-apiserver/rest/program.h"

#define PROGRAM "orca-git"
#define OUTPUT_MAX ((size_t)16 << 20) /* a deploy with its files */
#define LIMIT (120 * NS_PER_SEC)      /* orca-git ends its commands before */

struct git_task {
  struct child child;
  git_task_fn *done;
  void *arg;
};

static void on_ended(void *arg, const struct child_result *result) {
  struct git_task *t = arg;
  struct err err;
  json_t *answer = result->late ? NULL : json_loadb(result->output, result->len, 0, NULL);
  if (!answer)
    err_set(&err, result->late ? ERR_TIMEOUT : ERR_INTERNAL, "%s %s", PROGRAM, result->late ? "did not finish in time" : "ended without a result");
  t->done(t->arg, answer, answer ? NULL : &err);
  json_decref(answer);
  free(t);
}

struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err) {
  static const struct program program = {.name = PROGRAM, .output_max = OUTPUT_MAX, .limit = LIMIT, .done = on_ended};
  char path[PATH_MAX];
  struct git_task *t = xmalloc(sizeof *t);
  *t = (struct git_task){.done = done, .arg = arg};
  if (program_start(&program, &t->child, loop, request, t, err) == 0)
    return t;
  if (err->sys_errno == ENOENT && subprocess_beside(PROGRAM, path, err) == 0) /* not found would be taken for what was asked about */
    err_set(err, ERR_INTERNAL, "%.300s is missing: install orca anew", path);
  free(t);
  return NULL;
}

void git_task_cancel(struct git_task *t) {
  if (t)
    child_cancel(&t->child);
  free(t);
}

int git_home(const struct api *api, char home[PATH_MAX], struct err *err) {
  snprintf(home, PATH_MAX, "%.3900s/api/git", api->config->run_dir);
  return mkdir(home, 0700) == 0 || errno == EEXIST ? 0 : err_set(err, ERR_IO, "%.300s can't be made: %s", home, strerror(errno));
}

int git_own_home(const struct api *api, const char *name, char home[PATH_MAX], struct err *err) {
  if (git_home(api, home, err) < 0)
    return -1;
  snprintf(home + strlen(home), PATH_MAX - strlen(home), "/%s", name);
  return mkdir(home, 0700) == 0 || errno == EEXIST ? 0 : err_errno(err, errno, "%s", home);
}
