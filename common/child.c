#include "common/child.h"

#include <sys/epoll.h>

static int end(struct child *child, struct buf *output) {
  loop_io_remove(child->loop, &child->io); /* before its descriptor is closed */
  loop_timer_cancel(child->loop, &child->limit);
  child->running = false;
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

static void on_limit(void *arg) {
  finish(arg, true);
}

int child_start(struct child *child, struct loop *loop, const struct subprocess_options *options, int64_t limit, child_fn *done, void *arg,
                struct err *err) {
  *child = (struct child){.loop = loop, .output_max = options->output_max, .done = done, .arg = arg};
  child->io = (struct loop_io){.cb = on_ended, .arg = child};
  child->limit = (struct loop_timer){.cb = on_limit, .arg = child};
  if (subprocess_start(&child->process, options, err) < 0)
    return -1;
  if (loop_io_add(loop, &child->io, child->process.ended, EPOLLIN, err) < 0) {
    end(child, NULL);
    return -1;
  }
  if (limit)
    loop_timer_in(loop, &child->limit, limit);
  child->running = true;
  return 0;
}

void child_cancel(struct child *child) {
  if (child->running)
    end(child, NULL);
}
