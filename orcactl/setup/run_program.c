#include "orcactl/setup/run_program.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

extern char **environ;

const char *run_program_self(void) {
  const char *launcher = getenv("ORCACTL_LAUNCHER");
  return launcher && *launcher ? launcher : "/proc/self/exe";
}

int run_program_start_error(const char *program, int error, struct err *err) {
  err_errno(err, error, "%s", program);
  if (error == ENOENT && !strchr(program, '/'))
    snprintf(err->msg, sizeof err->msg, "this command requires `%.100s`, which is not installed: install it, or add its directory to PATH", program);
  return -1;
}

/* input, output, errors: file descriptors for its stdin, stdout and stderr; -1: this process's. */
static int run(const char *const *argv, int input, int output, int errors, struct err *err) {
  pid_t pid;
  posix_spawn_file_actions_t actions;
  int status, rc = posix_spawn_file_actions_init(&actions);
  if (rc == 0 && input >= 0)
    rc = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  if (rc == 0 && output >= 0)
    rc = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  if (rc == 0 && errors >= 0)
    rc = posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
  if (rc == 0)
    rc = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)(uintptr_t)argv, environ);
  posix_spawn_file_actions_destroy(&actions);
  if (rc != 0)
    return run_program_start_error(argv[0], rc, err);
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR)
      return err_errno(err, errno, "%s", argv[0]);
  if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
    return err_set(err, ERR_INTERNAL, "`%s` failed: see above", argv[0]);
  return 0;
}

int run_program(const char *const *argv, struct err *err) {
  return run(argv, -1, -1, -1, err);
}

int run_program_into(const char *const *argv, int output, struct err *err) {
  return run(argv, -1, output, -1, err);
}

/* A file in memory: neither side waits for the other. */
static int input_file(const char *text, struct err *err) {
  size_t len = strlen(text);
  int fd = memfd_create("input", MFD_CLOEXEC);
  if (fd < 0)
    return err_errno(err, errno, "failed to buffer the command's input");
  if (pwrite(fd, text, len, 0) == (ssize_t)len)
    return fd;
  close(fd);
  return err_set(err, ERR_MEMORY, "out of memory");
}

int run_program_with_input(const char *const *argv, const char *input, struct err *err) {
  int in = input_file(input, err), rc = in < 0 ? -1 : run(argv, in, -1, -1, err);
  if (in >= 0)
    close(in);
  return rc;
}

int run_program_quietly(const char *const *argv, const char *input, struct buf *output, struct err *err) {
  int in = input_file(input, err), out = in < 0 ? -1 : memfd_create("output", MFD_CLOEXEC), rc = -1;
  if (in >= 0 && out < 0)
    err_errno(err, errno, "failed to buffer the command's output");
  if (out >= 0) {
    rc = run(argv, in, out, out, err);
    lseek(out, 0, SEEK_SET);
    while (buf_read(output, out, 65536) > 0)
      ;
    close(out);
  }
  if (in >= 0)
    close(in);
  return rc;
}
