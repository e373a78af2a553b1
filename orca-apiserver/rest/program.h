/* Starts orca-git, orca-login or orca-notify, which read one request as JSON. Threads: the loop's. */
#ifndef ORCA_APISERVER_PROGRAM_H
#define ORCA_APISERVER_PROGRAM_H

#include <jansson.h>

#include "common/child.h"

struct program {
  const char *name;
  size_t output_max;
  int64_t limit; /* ns */
  child_fn *done;
};

/* Takes request, and wipes its text. It may be NULL, which json_pack() returns for invalid UTF-8: that is an error. */
int program_start(const struct program *program, struct child *child, struct loop *loop, json_t *request, void *arg, struct err *err);

#endif
