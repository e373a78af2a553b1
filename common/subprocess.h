/* Runs another program without a shell: a text is its stdin, and what it prints is kept up to a limit.
 *
 * The caller waits until `ended` is readable, in its loop (common/child.h) or by poll(2), and sets the deadline: subprocess_finish() also ends a
 * program that still runs. Threads: any; each struct has one owner. */
#ifndef ORCA_COMMON_SUBPROCESS_H
#define ORCA_COMMON_SUBPROCESS_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/helper/helper.h"

struct subprocess {
  pid_t pid;  /* 0: a helper that systemd has started */
  int ended;  /* a pidfd, or the connection to such a helper; the struct owns it */
  int output; /* a file in memory, or with `pipe` the end to read, which does not block; -1 with `output_fd` */
};

struct subprocess_options {
  const char *const *argv; /* ends with NULL; argv[0] is looked up in PATH */
  const char *helper;      /* instead of argv: "orca-git". Under a daemon's unit it runs as another user, or not at all; elsewhere as a child */
  const char *input;       /* NULL: empty */
  int input_fd;            /* instead of a text, when it is not 0; the caller closes it */
  int output_fd;           /* its stdout, when it is not 0; the caller closes it */
  int files[HELPER_FILES]; /* become its descriptors 3 and 4, up to the first 0; the caller closes them */
  size_t output_max;       /* writes beyond it fail in the program */
  bool errors_too;         /* keep what it prints to stderr; else that is dropped */
  bool errors_logged;      /* instead: that goes to the log */
  bool no_environment;
  bool pipe; /* the caller reads `output` while the program runs; output_max doesn't count */
};

/* The path of a program in the folder of this one. */
int subprocess_beside(const char *program, char out[PATH_MAX], struct err *err);

/* -1 with sys_errno: ENOENT when there is no such program. */
int subprocess_start(struct subprocess *ret, const struct subprocess_options *options, struct err *err);
/* Kills the program, if it still runs, and the child processes that it left. Appends its output, in one allocation when the buffer is empty. Returns
 * its status as waitpid(2) gives it. output may be NULL. */
int subprocess_finish(struct subprocess *process, struct buf *output);
/* Blocks until the program ends, then does the same. -1: it was killed at the limit. */
int subprocess_wait(struct subprocess *process, int limit_ms, struct buf *output);

#endif
