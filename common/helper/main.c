/* Runs one task of a helper. systemd starts it for each connection to the helper's socket, as the helper's user.
 *
 *   argument  the program, which lies beside this one
 *   stdin     the connection (common/helper/helper.h) */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/helper/helper.h"
#include "common/subprocess.h"
#include "common/packages/version.h"

static int run(const char *program, struct err *err) {
  char path[PATH_MAX];
  struct helper_task task;
  struct subprocess process;
  if (helper_receive(STDIN_FILENO, &task, err) < 0 || subprocess_beside(program, path, err) < 0)
    return -1;
  const struct subprocess_options options = {.argv = (const char *[]){path, NULL},
                                             .input_fd = task.input,
                                             .output_fd = task.output,
                                             .files = {task.files[0], task.files[1]},
                                             .errors_too = task.errors == HELPER_ERRORS_TO_OUTPUT,
                                             .errors_logged = task.errors == HELPER_ERRORS_LOGGED};
  if (subprocess_start(&process, &options, err) < 0)
    return -1;
  close(task.input); /* the daemon sees the ends of pipes when the program ends */
  close(task.output);
  struct pollfd either[] = {{.fd = process.ended, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
  while (poll(either, 2, -1) < 0 && errno == EINTR)
    ;
  return helper_answer(STDIN_FILENO, subprocess_finish(&process, NULL), err); /* systemd ends what has left the process group */
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-helper", argc, argv))
    return 0;

  struct err err;
  if (argc != 2) {
    fputs("orca-helper is started by systemd to run helper tasks for the orca daemons. See `man orca`.\n", stderr);
    return 2;
  }
  crypto_private_process();
  if (run(argv[1], &err) == 0)
    return 0;
  fprintf(stderr, "%s: %s\n", argv[1], err.msg);
  return 1;
}
