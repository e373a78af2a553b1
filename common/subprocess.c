#include "common/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* Files in memory instead of pipes: neither side ever waits for the other to read or write. */
static int input_file(const char *text) {
  size_t len = strlen(text);
  int fd = memfd_create("input", MFD_CLOEXEC);
  if (fd < 0 || pwrite(fd, text, len, 0) == (ssize_t)len)
    return fd;
  close(fd);
  errno = ENOMEM; /* what else a file in memory lacks */
  return -1;
}

static int output_file(size_t max) {
  int fd = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (fd < 0 || (ftruncate(fd, (off_t)max) == 0 && fcntl(fd, F_ADD_SEALS, F_SEAL_GROW | F_SEAL_SHRINK) == 0))
    return fd;
  int why = errno;
  close(fd);
  errno = why;
  return -1;
}

/* Returns the end for the program. */
static int output_pipe(int *ret_read) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) < 0)
    return -1;
  if (fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0) {
    *ret_read = ends[0];
    return ends[1];
  }
  int why = errno;
  close(ends[0]);
  close(ends[1]);
  errno = why;
  return -1;
}

/* By way of numbers above all that are in use: a file may have the number that another is to get. */
static int add_files(posix_spawn_file_actions_t *actions, const struct subprocess_options *options, int copies[HELPER_FILES]) {
  int rc = 0, i = 0;
  const int *files = options->files;
  for (; rc == 0 && i < HELPER_FILES && files[i]; i++) {
    copies[i] = fcntl(files[i], F_DUPFD_CLOEXEC, HELPER_FIRST_FILE + HELPER_FILES);
    rc = copies[i] < 0 ? errno : posix_spawn_file_actions_adddup2(actions, copies[i], HELPER_FIRST_FILE + i);
  }
  /* A helper would take what this process has inherited for a file of its task. */
  return rc == 0 && options->helper ? posix_spawn_file_actions_addclosefrom_np(actions, HELPER_FIRST_FILE + i) : rc;
}

static int spawn(const struct subprocess_options *options, const char *const *argv, int in, int out, pid_t *ret) {
  char *const empty[] = {NULL};
  int copies[HELPER_FILES] = {0};
  posix_spawn_file_actions_t files;
  posix_spawnattr_t attributes;
  sigset_t none, all;
  sigemptyset(&none);
  sigfillset(&all);
  int rc = posix_spawn_file_actions_init(&files);
  if (rc)
    return rc;
  rc = posix_spawnattr_init(&attributes);
  if (rc) {
    posix_spawn_file_actions_destroy(&files);
    return rc;
  }
  rc = posix_spawn_file_actions_adddup2(&files, in, 0);
  if (rc == 0)
    rc = posix_spawn_file_actions_adddup2(&files, out, 1);
  if (rc == 0 && !options->errors_logged)
    rc = options->errors_too ? posix_spawn_file_actions_adddup2(&files, out, 2)
                             : posix_spawn_file_actions_addopen(&files, 2, "/dev/null", O_WRONLY, 0);
  if (rc == 0)
    rc = add_files(&files, options, copies);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &all);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  if (rc == 0)
    rc = posix_spawnp(ret, argv[0], &files, &attributes, (char *const *)(uintptr_t)argv, options->no_environment ? empty : environ);
  for (int i = 0; i < HELPER_FILES; i++)
    if (copies[i] > 0)
      close(copies[i]);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return rc;
}

static int end(pid_t pid) {
  int status = 0;
  kill(-pid, SIGKILL); /* one that has ended keeps its status */
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
    ;
  return status;
}

int subprocess_beside(const char *program, char out[PATH_MAX], struct err *err) {
  ssize_t len = readlink("/proc/self/exe", out, PATH_MAX - 1);
  while (len > 0 && out[len - 1] != '/')
    len--;
  if (len <= 0 || strlen(program) >= (size_t)(PATH_MAX - len))
    return err_set(err, ERR_INTERNAL, "cannot find the directory of this executable");
  memcpy(out + len, program, strlen(program) + 1);
  return 0;
}

static int start_child(struct subprocess *ret, const struct subprocess_options *options, int in, int out, struct err *err) {
  char path[PATH_MAX];
  const char *const beside[] = {path, NULL}, *const *argv = options->helper ? beside : options->argv;
  if (options->helper && subprocess_beside(options->helper, path, err) < 0)
    return -1;
  int why = spawn(options, argv, in, out, &ret->pid);
  if (why == 0) {
    ret->ended = pidfd_open(ret->pid, 0); /* is closed on exec */
    if (ret->ended >= 0)
      return 0;
    why = errno;
    end(ret->pid);
  }
  return err_errno(err, why, "%s", argv[0]);
}

static int start_apart(struct subprocess *ret, const struct subprocess_options *options, int in, int out, struct err *err) {
  struct helper_task task = {.input = in, .output = out, .no_environment = options->no_environment};
  memcpy(task.files, options->files, sizeof task.files);
  task.errors = options->errors_logged ? HELPER_ERRORS_LOGGED : options->errors_too ? HELPER_ERRORS_TO_OUTPUT : HELPER_ERRORS_DROPPED;
  ret->pid = 0;
  ret->ended = helper_connect(options->helper, &task, err);
  return ret->ended < 0 ? -1 : 0;
}

int subprocess_start(struct subprocess *ret, const struct subprocess_options *options, struct err *err) {
  int in = options->input_fd ? options->input_fd : input_file(options->input ? options->input : ""), reader = -1;
  int out = in < 0 ? -1 : options->output_fd ? options->output_fd : options->pipe ? output_pipe(&reader) : output_file(options->output_max);
  int rc = out < 0                                  ? err_errno(err, errno, "%s", options->helper ? options->helper : options->argv[0])
                                            : options->helper && helpers_run_apart() ? start_apart(ret, options, in, out, err)
                                                    : start_child(ret, options, in, out, err);
  if (in >= 0 && in != options->input_fd)
    close(in);
  if (reader >= 0) {
    close(out);
    out = reader;
  }
  ret->output = options->output_fd ? -1 : out;
  if (rc < 0 && ret->output >= 0)
    close(ret->output);
  return rc;
}

int subprocess_finish(struct subprocess *process, struct buf *output) {
  int status = process->pid ? end(process->pid) : helper_disconnect(process->ended);
  if (process->pid)
    close(process->ended);
  if (process->output < 0)
    return status;
  off_t len = lseek(process->output, 0, SEEK_CUR); /* the program's own offset */
  if (output && len > 0 && lseek(process->output, 0, SEEK_SET) == 0)
    buf_read(output, process->output, (size_t)len); /* one that fails marks the buffer */
  close(process->output);
  return status;
}

int subprocess_wait(struct subprocess *process, int limit_ms, struct buf *output) {
  int ready;
  while ((ready = poll(&(struct pollfd){.fd = process->ended, .events = POLLIN}, 1, limit_ms)) < 0 && errno == EINTR)
    ;
  int status = subprocess_finish(process, output);
  return ready > 0 ? status : -1;
}
