#include "orca-agent/network/rules_reader.h"

#include <sys/epoll.h>

#define DEADLINE (5 * NS_PER_SEC)
#define OUTPUT_MAX ((size_t)1 << 20)

/* Returns nft's status. */
static int end(struct rules_reader *reader, struct buf *output) {
  loop_io_remove(reader->loop, &reader->io); /* before its descriptor is closed */
  loop_timer_cancel(reader->loop, &reader->deadline);
  reader->running = false;
  return subprocess_finish(&reader->nft, output);
}

static void finish(void *arg) {
  struct rules_reader *reader = arg;
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int status = end(reader, &output);
  reader->done(reader->arg, status == 0 && !buf_failed(&output) ? buf_str(&output) : "");
  buf_free(&output);
}

static void on_end(void *arg, uint32_t events) {
  (void)events;
  finish(arg);
}

int rules_reader_start(struct rules_reader *reader, const char *lists, struct err *err) {
  static const char *const argv[] = {"nft", "--stateless", "-f", "-", NULL};
  if (subprocess_start(&reader->nft, &(struct subprocess_options){.argv = argv, .input = lists, .output_max = OUTPUT_MAX}, err) < 0)
    return -1;
  reader->running = true;
  reader->io = (struct loop_io){.cb = on_end, .arg = reader};
  reader->deadline = (struct loop_timer){.cb = finish, .arg = reader};
  if (loop_io_add(reader->loop, &reader->io, reader->nft.ended, EPOLLIN, err) == 0) {
    loop_timer_in(reader->loop, &reader->deadline, DEADLINE);
    return 0;
  }
  rules_reader_cancel(reader);
  return -1;
}

void rules_reader_cancel(struct rules_reader *reader) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  if (reader->running)
    end(reader, &output);
  buf_free(&output);
}
