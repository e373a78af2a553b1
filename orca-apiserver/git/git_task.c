#include "orca-apiserver/git/git_task.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/subprocess.h"

#define PROGRAM "orca-git"
#define OUTPUT_MAX ((size_t)16 << 20) /* a deploy with its files */
#define LIMIT (120 * NS_PER_SEC)      /* orca-git ends its commands before */

struct git_task {
  struct loop *loop;
  struct subprocess process;
  struct loop_io io;
  struct loop_timer limit;
  git_task_fn *done;
  void *arg;
};

static void end(struct git_task *t, struct buf *output) {
  loop_io_remove(t->loop, &t->io);
  loop_timer_cancel(t->loop, &t->limit);
  subprocess_finish(&t->process, output);
}

static void finish(struct git_task *t, bool late) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  struct err err;
  end(t, &output);
  json_t *answer = late ? NULL : json_loadb(buf_str(&output), output.len, 0, NULL);
  buf_free(&output);
  if (!answer)
    err_set(&err, late ? ERR_TIMEOUT : ERR_INTERNAL, "%s %s", PROGRAM, late ? "did not finish in time" : "ended without a result");
  t->done(t->arg, answer, answer ? NULL : &err);
  json_decref(answer);
  free(t);
}

static void on_ended(void *arg, uint32_t events) {
  (void)events;
  finish(arg, false);
}

static void on_limit(void *arg) {
  finish(arg, true);
}

struct git_task *git_task_start(struct loop *loop, json_t *request, git_task_fn *done, void *arg, struct err *err) {
  char program[PATH_MAX];
  const char *const argv[] = {program, NULL};
  struct git_task *t = calloc(1, sizeof *t);
  char *input = request ? json_dumps(request, JSON_COMPACT) : NULL;
  int rc = t && input ? subprocess_beside(PROGRAM, program, err) : err_set(err, ERR_MEMORY, "no memory for a task of %s", PROGRAM);
  json_decref(request);
  if (rc == 0)
    rc = subprocess_start(&t->process, &(struct subprocess_options){.argv = argv, .input = input, .output_max = OUTPUT_MAX}, err);
  if (input)
    crypto_wipe(input, strlen(input));
  free(input);
  if (rc < 0) {
    if (err->sys_errno == ENOENT) /* not found would be taken for what was asked about */
      err_set(err, ERR_INTERNAL, "%.300s is missing: install orca anew", program);
    free(t);
    return NULL;
  }
  t->loop = loop;
  t->done = done;
  t->arg = arg;
  t->io = (struct loop_io){.cb = on_ended, .arg = t};
  t->limit = (struct loop_timer){.cb = on_limit, .arg = t};
  if (loop_io_add(loop, &t->io, t->process.ended, EPOLLIN, err) == 0) {
    loop_timer_in(loop, &t->limit, LIMIT);
    return t;
  }
  git_task_cancel(t);
  return NULL;
}

void git_task_cancel(struct git_task *t) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  if (!t)
    return;
  end(t, &output);
  buf_free(&output);
  free(t);
}

int git_home(const struct api *api, char home[PATH_MAX], struct err *err) {
  snprintf(home, PATH_MAX, "%.3900s/api/git", api->config->run_dir);
  return mkdir(home, 0700) == 0 || errno == EEXIST ? 0 : err_set(err, ERR_IO, "%.300s can't be made: %s", home, strerror(errno));
}
