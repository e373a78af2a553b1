#include "orca-agent/network/rules_reader.h"

#include <sys/epoll.h>

#define DEADLINE (5 * NS_PER_SEC)
#define OUTPUT_MAX ((size_t)1 << 20)

static void on_end(void *arg, const struct child_result *result) {
  struct rules_reader *reader = arg;
  reader->done(reader->arg, result->status == 0 ? result->output : "");
}

int rules_reader_start(struct rules_reader *reader, const char *lists, struct err *err) {
  static const char *const argv[] = {"nft", "--stateless", "-f", "-", NULL};
  const struct subprocess_options options = {.argv = argv, .input = lists, .output_max = OUTPUT_MAX};
  return child_start(&reader->nft, reader->loop, &options, DEADLINE, on_end, reader, err);
}

void rules_reader_cancel(struct rules_reader *reader) {
  child_cancel(&reader->nft);
}
