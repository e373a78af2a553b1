#include "orca-apiserver/git/git_task.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/log.h"
#include "common/subprocess.h"
#include "orca-apiserver/rest/program.h"

#define PROGRAM "orca-git"
#define OUTPUT_MAX ((size_t)192 << 20) /* a deploy with its files and new modules, in base64 */
#define LIMIT (120 * NS_PER_SEC)       /* orca-git ends its commands before */

struct git_task {
  struct child child;
  git_task_fn *done;
  void *arg;
  char *home; /* that was made for it; NULL: none */
};

static void task_free(struct git_task *t) {
  if (t->home && file_remove_tree(t->home) < 0)
    log_warn("failed to remove a task directory", "path", t->home, "error", strerror(errno));
  free(t->home);
  free(t);
}

/* No task finds the key or the files of another. */
static int give_home(struct git_task *t, json_t *request, struct err *err) {
  json_t *task = json_object_size(request) == 1 ? json_object_iter_value(json_object_iter(request)) : request;
  const char *parent = json_string_value(json_object_get(task, "home"));
  char home[PATH_MAX] = HELPER_HOME;
  if (!parent)
    return 0;
  if (!helpers_run_apart()) {
    snprintf(home, sizeof home, "%.4000s/task-XXXXXX", parent);
    if (!mkdtemp(home))
      return err_set(err, ERR_IO, "failed to create %.300s: %s", home, strerror(errno));
    t->home = xstrdup(home);
  }
  return json_object_set_new(task, "home", json_string(home)) < 0 ? err_set(err, ERR_MEMORY, "not enough memory to run " PROGRAM) : 0;
}

static void on_ended(void *arg, const struct child_result *result) {
  struct git_task *t = arg;
  struct err err;
  json_t *answer = result->late ? NULL : json_loadb(result->output, result->len, 0, NULL);
  if (result->not_started)
    err = *result->not_started;
  else if (result->late)
    err_set(&err, ERR_TIMEOUT, PROGRAM " timed out");
  else if (!answer)
    err_set(&err, ERR_INTERNAL, PROGRAM " exited without a result%s", helpers_run_apart() ? ": journalctl -u 'orca-helper-git*'" : "");
  t->done(t->arg, answer, answer ? NULL : &err);
  json_decref(answer);
  task_free(t);
}

struct git_task *git_task_start_with_file(struct loop *loop, json_t *request, int file, git_task_fn *done, void *arg, struct err *err) {
  bool for_request = json_object_get(request, "module") || json_object_get(request, "decrypt") || json_object_get(request, "outline") ||
                     json_object_get(request, "catalog") ||
                     (json_object_get(request, "application") && !file); /* the others are bounded by their callers */
  const struct program program = {.name = PROGRAM, .output_max = OUTPUT_MAX, .limit = LIMIT, .done = on_ended, .yields = for_request};
  char path[PATH_MAX];
  struct git_task *t = xmalloc(sizeof *t);
  *t = (struct git_task){.done = done, .arg = arg};
  if (give_home(t, request, err) < 0)
    json_decref(request);
  else if (program_start_with_file(&program, &t->child, loop, request, file, t, err) == 0)
    return t;
  if (err->sys_errno == ENOENT && subprocess_beside(PROGRAM, path, err) == 0) /* not found would be taken for what was asked about */
    err_set(err, ERR_INTERNAL, "%.300s is missing: reinstall orca", path);
  task_free(t);
  return NULL;
}

struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err) {
  return git_task_start_with_file(loop, request, 0, done, arg, err);
}

void git_task_cancel(struct git_task *t) {
  if (!t)
    return;
  child_cancel(&t->child);
  task_free(t);
}

int git_home(const struct node_config *config, char home[PATH_MAX], struct err *err) {
  snprintf(home, PATH_MAX, "%.3900s/api/git", config->run_dir);
  return mkdir(home, 0700) == 0 || errno == EEXIST ? 0 : err_set(err, ERR_IO, "failed to create %.300s: %s", home, strerror(errno));
}
