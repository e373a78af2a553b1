#include "common/child.h"

#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/wait.h>

#include "common/alloc.h"

struct child_waiting {
  struct subprocess_options options;
  int64_t limit;
  bool called; /* its timer is set, and starts it */
  char input[];
};

static void forget_input(struct child *child) {
  explicit_bzero(child->waiting->input, strlen(child->waiting->input));
  free(child->waiting);
  child->waiting = NULL;
}

/* Passes its turn on. By a timer, so that no callback runs inside of child_cancel(). */
static void leave_queue(struct child *child) {
  struct child **at = &child->queue->first;
  bool had_turn = !child->waiting || child->waiting->called;
  while (*at != child)
    at = &(*at)->next;
  *at = child->next;
  for (struct child *other = child->queue->first; had_turn && other; other = other->next)
    if (other->waiting && !other->waiting->called && strcmp(other->helper, child->helper) == 0) {
      other->waiting->called = true;
      loop_timer_in(other->loop, &other->limit, 0);
      break;
    }
  child->queue = NULL;
}

static int end(struct child *child, struct buf *output) {
  loop_timer_cancel(child->loop, &child->limit);
  child->running = false;
  if (child->queue)
    leave_queue(child);
  if (child->waiting) {
    forget_input(child);
    return W_EXITCODE(127, 0);
  }
  loop_io_remove(child->loop, &child->io); /* before its descriptor is closed */
  return subprocess_finish(&child->process, output);
}

static void finish(struct child *child, bool late) {
  struct buf output = BUF_INIT(child->output_max);
  int status = end(child, &output);
  child->done(child->arg, &(struct child_result){.status = status, .late = late, .output = buf_str(&output), .len = output.len});
  buf_wipe(&output);
}

static void on_ended(void *arg, uint32_t events) {
  (void)events;
  finish(arg, false);
}

static int launch(struct child *child, const struct subprocess_options *options, int64_t limit, struct err *err) {
  if (subprocess_start(&child->process, options, err) < 0)
    return -1;
  if (loop_io_add(child->loop, &child->io, child->process.ended, EPOLLIN, err) < 0) {
    subprocess_finish(&child->process, NULL);
    return -1;
  }
  if (limit)
    loop_timer_in(child->loop, &child->limit, limit);
  child->running = true;
  return 0;
}

static void on_timer(void *arg) {
  struct child *child = arg;
  struct err err;
  if (!child->waiting) {
    finish(child, true);
  } else if (launch(child, &child->waiting->options, child->waiting->limit, &err) == 0) {
    forget_input(child);
  } else {
    int status = end(child, NULL);
    child->done(child->arg, &(struct child_result){.status = status, .output = "", .not_started = &err});
  }
}

static void prepare(struct child *child, struct loop *loop, const struct subprocess_options *options, child_fn *done, void *arg) {
  *child = (struct child){.loop = loop, .helper = options->helper, .output_max = options->output_max, .done = done, .arg = arg};
  child->io = (struct loop_io){.cb = on_ended, .arg = child};
  child->limit = (struct loop_timer){.cb = on_timer, .arg = child};
}

int child_start(struct child *child, struct loop *loop, const struct subprocess_options *options, int64_t limit, child_fn *done, void *arg,
                struct err *err) {
  prepare(child, loop, options, done, arg);
  return launch(child, options, limit, err);
}

int child_enqueue(struct child_queue *queue, unsigned waiting_max, struct child *child, struct loop *loop, const struct subprocess_options *options,
                  int64_t limit, child_fn *done, void *arg, struct err *err) {
  struct child **last = &queue->first;
  unsigned before = 0;
  for (; *last; last = &(*last)->next)
    before += strcmp((*last)->helper, options->helper) == 0;
  prepare(child, loop, options, done, arg);
  if (before >= queue->at_once + waiting_max)
    return err_set(err, ERR_BUSY, "%u %s tasks are already running or queued: try again in a moment", before, options->helper);
  if (before < queue->at_once && launch(child, options, limit, err) < 0)
    return -1;
  if (!child->running) {
    size_t size = strlen(options->input) + 1;
    child->waiting = xcalloc(1, sizeof *child->waiting + size);
    child->waiting->options = *options;
    child->waiting->options.input = memcpy(child->waiting->input, options->input, size);
    child->waiting->limit = limit;
    child->running = true;
  }
  child->queue = queue;
  *last = child;
  return 0;
}

void child_cancel(struct child *child) {
  if (child->running)
    end(child, NULL);
}
