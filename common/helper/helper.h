/* How a daemon has systemd start a helper, such as orca-git, as another user: it connects to the helper's socket and sends the descriptors that the
 * program is to have. orca-helper at the other end starts the program and answers with its status. Closing the connection ends the program and its
 * children. Daemons use this through subprocess_start(). Threads: any. */
#ifndef ORCA_COMMON_HELPER_H
#define ORCA_COMMON_HELPER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define HELPER_SOCKETS "ORCA_HELPER_SOCKETS" /* the variable by which a daemon's unit names the folder of the sockets */
#define HELPER_HOME "/run/orca-helpers"      /* in a helper's unit: an empty folder in memory that only this task sees */
#define HELPER_FILES 2                       /* beside stdin and stdout */
#define HELPER_FIRST_FILE 3                  /* the program's descriptor of the first */

enum helper_errors { HELPER_ERRORS_DROPPED, HELPER_ERRORS_TO_OUTPUT, HELPER_ERRORS_LOGGED };

struct helper_task {
  int input, output;
  int files[HELPER_FILES]; /* 0: none, and none after it */
  enum helper_errors errors;
  bool no_environment; /* else the program gets the daemon's settings for proxies and certificate authorities */
};

/* Whether this process must start helpers through their sockets. */
bool helpers_run_apart(void);
/* Returns the connection, which is readable when the program has ended. The caller keeps the task's descriptors. */
int helper_connect(const char *program, const struct helper_task *task, struct err *err);
/* Closes the connection. Returns the status as waitpid(2) gives it: that of a killed program if it has not ended, or was never started. */
int helper_disconnect(int connection);

/* For orca-helper. Blocks; the caller owns the descriptors. The daemon's settings are put into this process's environment. */
int helper_receive(int connection, struct helper_task *ret, struct err *err);
int helper_answer(int connection, int status, struct err *err);

#endif
