/* One exec session: connects the API's WebSocket, on libcurl's connection, with stdin, stdout, stderr and signals.
 *
 * Buffers are bounded: a blocked stdout pauses the connection, a blocked connection pauses stdin. Threads: none. */
#ifndef ORCA_ORCACTL_EXEC_CLIENT_H
#define ORCA_ORCACTL_EXEC_CLIENT_H

#include <stdbool.h>

#include "common/buf.h"
#include "orcactl/core/ctl.h"

struct exec_options {
  bool stdin_open, tty; /* tty: stdin's terminal is in raw mode */
  bool raw;
  bool attaches; /* to a one-off container: until it has started, nothing is sent, and Ctrl-C cancels */
  /* For streams of bytes: instead of stdin and stdout. -1: none. Signals then end the process as by default. */
  bool redirected;
  int in, out;
  bool quiet; /* errors are not printed */
};
/* path: of the request, with its query. Prints errors and returns the exit code. */
int exec_client_run(struct ctl *ctl, const char *path, const struct exec_options *options);

#endif
