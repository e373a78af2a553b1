/* Starts orca-git, orca-login or orca-notify, which read one request as JSON. All tasks of this process share one queue. Threads: the loop's. */
#ifndef ORCA_APISERVER_PROGRAM_H
#define ORCA_APISERVER_PROGRAM_H

#include <jansson.h>
#include <limits.h>

#include "common/child.h"

struct program {
  const char *name;
  size_t output_max;
  int64_t limit; /* ns */
  child_fn *done;
  bool yields; /* anybody may ask for many of these: they leave room in the queue for the cluster's own tasks */
};

/* Takes request, and wipes its text. It may be NULL, which json_pack() returns for invalid UTF-8: that is an error. ERR_BUSY: the queue is full. */
int program_start(const struct program *program, struct child *child, struct loop *loop, json_t *request, void *arg, struct err *err);
/* The same with a file as the program's descriptor 3. The caller keeps it open until the end. */
int program_start_with_file(const struct program *program, struct child *child, struct loop *loop, json_t *request, int file, void *arg,
                            struct err *err);

/* Finds a program in this process's PATH, for a helper to run. Its Debian package has the same name. node: this master, for the error. */
int program_find(const char *name, const char *node, char path[PATH_MAX], struct err *err);

#endif
