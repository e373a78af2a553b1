/* Reads a container's log once, on its own connection to Docker or from Docker's files. A slow reader pauses it; memory stays bounded.
 *
 * Use `follow` only to learn that there are new lines: Docker repeats lines across a rotation, and skips whole files when the reader is behind
 * (20.10, both drivers). Without `follow` a read returns the complete log at that moment. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_DOCKER_LOGS_H
#define ORCA_AGENT_LOGS_DOCKER_LOGS_H

#include "common/err.h"
#include "common/loop.h"
#include "orca-agent/docker/docker.h"
#include "orca-agent/logs/log_file.h"
#include "orca-agent/logs/log_lines.h"

struct docker_logs;

struct docker_logs_ops {
  /* New lines may be available in docker_logs_lines(). Return true after taking all of them, false after pausing or closing the reader. */
  bool (*readable)(void *arg, struct docker_logs *logs);
  /* The read has ended; why->code ERR_NONE: the whole log was read. The owner must close it, now or later. */
  void (*done)(void *arg, struct docker_logs *logs, const struct err *why);
};

#define DOCKER_LOGS_ALL UINT64_MAX
struct docker_logs_options {
  const struct docker *docker;
  const char *socket_path, *container;
  uint64_t tail;    /* number of newest lines; DOCKER_LOGS_ALL */
  int64_t since_ns; /* 0: from the beginning */
  bool follow;
  const struct docker_logs_ops *ops;
  void *arg;
  struct log_file *file; /* not NULL: read on in it, and leave it behind the last line that was taken; borrowed */
};
/* Returns NULL and sets *err on failure. Callbacks are never called before it returns. */
struct docker_logs *docker_logs_open(struct loop *loop, const struct docker_logs_options *options, struct err *err);
/* Receives many lines at a time, for 2 ms of latency. Docker sends each line separately, and a wakeup costs more than a line does. */
void docker_logs_batch(struct docker_logs *logs);
void docker_logs_close(struct docker_logs *logs); /* accepts NULL */
struct log_lines *docker_logs_lines(struct docker_logs *logs);
void docker_logs_pause(struct docker_logs *logs); /* call it from `readable`, which must then return false */
void docker_logs_resume(struct docker_logs *logs);

#endif
