/* Runs another program while the loop goes on: waits for its end up to a time limit, and hands over its output. Threads: the loop's. */
#ifndef ORCA_COMMON_CHILD_H
#define ORCA_COMMON_CHILD_H

#include "common/loop.h"
#include "common/subprocess.h"

struct child_result {
  int status;         /* as waitpid(2) gives it: 0 is success */
  bool late;          /* the time limit has passed, and the program was killed if it still ran */
  const char *output; /* followed by a NUL; wiped after the callback, because it may hold a secret */
  size_t len;
  const struct err *not_started; /* why, of one that had waited; else NULL */
};

/* May free the struct child or start it again. */
typedef void child_fn(void *arg, const struct child_result *result);

/* All zeroes is a child that does not run. The owner reads `running`, and `process.output` with the option `pipe`. */
struct child {
  bool running; /* or waits in a queue */
  struct subprocess process;
  struct loop *loop;
  struct loop_io io;
  struct loop_timer limit;
  const char *helper;
  size_t output_max;
  child_fn *done;
  void *arg;
  struct child_queue *queue; /* NULL: it was started at once */
  struct child *next;
  struct child_waiting *waiting; /* NULL: it has its turn */
};

/* Helpers that take turns. All zeroes but for `at_once` is an empty queue. */
struct child_queue {
  unsigned at_once;    /* of each helper: slow tasks of one don't hold up another */
  struct child *first; /* those that run and those that wait, the oldest first */
};

/* Calls `done` later, once; not after -1 (see subprocess_start()). limit: in ns, 0 for none. The struct must not move while it runs. */
int child_start(struct child *child, struct loop *loop, const struct subprocess_options *options, int64_t limit, child_fn *done, void *arg,
                struct err *err);
/* The same for a helper with a text as its input, when it has its turn; the limit counts from then. ERR_BUSY: `waiting_max` of this helper wait
 * already. The name and the files of `options` must stay valid until the end. One that can't start later ends with exit code 127 and no output. */
int child_enqueue(struct child_queue *queue, unsigned waiting_max, struct child *child, struct loop *loop, const struct subprocess_options *options,
                  int64_t limit, child_fn *done, void *arg, struct err *err);
/* Kills the program, if it runs. `done` is not called. */
void child_cancel(struct child *child);

#endif
