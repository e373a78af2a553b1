#include "orca-agent/history/search_tool.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/history/log_search.h"
#include "orca-agent/replies.h"

/* The sanitizers' shadow memory would count against the memory limit. */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED
#endif
#endif

static int limit_resources(struct err *err) {
#ifndef SANITIZED
  if (setrlimit(RLIMIT_DATA, &(struct rlimit){SEARCH_MEMORY_MAX, SEARCH_MEMORY_MAX}) < 0)
    return err_errno(err, errno, "failed to limit the memory of the search");
#endif
  if (setrlimit(RLIMIT_CPU, &(struct rlimit){SEARCH_CPU_SECS, SEARCH_CPU_SECS}) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
    return err_errno(err, errno, "failed to limit the duration of the search");
  return 0;
}

static int write_frame(struct search_frame frame, const void *body) {
  if (file_write_all(STDOUT_FILENO, &frame, sizeof frame) < 0)
    return -1;
  return file_write_all(STDOUT_FILENO, body, frame.size);
}

static int write_chunk(void *arg, Node__LogChunk *chunk, struct err *err) {
  struct buf *packed = arg;
  buf_reset(packed);
  if (pb_pack(NODE_ITEM(LOG, .log = chunk), packed) < 0)
    return err_set(err, ERR_TOO_LARGE, "a search result is too large");
  if (write_frame((struct search_frame){.size = (uint32_t)packed->len}, packed->data) < 0)
    return err_errno(err, errno, "failed to write a search result");
  return 0;
}

static int run_task(struct err *err) {
  if (limit_resources(err) < 0)
    return -1;

  AUTO_BUF struct buf packed = BUF_INIT(SEARCH_FRAME_MAX);
  for (ssize_t got; (got = buf_read(&packed, STDIN_FILENO, 4096)) != 0;)
    if (got < 0)
      return err_errno(err, errno, "failed to read the search request");

  AUTO_PB Node__LogSearchTask *task = (void *)pb_unpack(&node__log_search_task__descriptor, packed.data, packed.len, err);
  if (!task)
    return -1;
  return log_search(task, write_chunk, &packed, err);
}

int search_tool_main(void) {
  struct err err;
  if (run_task(&err) == 0)
    err = (struct err){0};

  const struct search_frame last = {.size = (uint32_t)strlen(err.msg), .is_last = true, .code = (uint16_t)err.code};
  return write_frame(last, err.msg) < 0 || err.code != ERR_NONE;
}
