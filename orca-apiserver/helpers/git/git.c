#include "orca-apiserver/helpers/git/git.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/subprocess.h"

#define ARGS_MAX 48
#define OUTPUT_MAX ((size_t)8 << 20)
#define LOOK_EVERY_MS 100

static char program[PATH_MAX];
static char git_dir[PATH_MAX + 32]; /* an option; absolute, since some commands run in another folder */
static time_t until;

static time_t now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return t.tv_sec;
}

int git_open(const char *home, int seconds, struct err *err) {
  ssize_t len = readlink("/proc/self/exe", program, sizeof program - 1);
  char here[PATH_MAX];
  if (len <= 0 || chdir(home) < 0 || !getcwd(here, sizeof here))
    return err_set(err, ERR_INTERNAL, "cannot use the directory %.300s", home);
  snprintf(git_dir, sizeof git_dir, "--git-dir=%s/repo.git", here);
  const char *const variables[][2] = {
      {"PATH", "/usr/local/bin:/usr/bin:/bin"},
      {"HOME", home},
      {"LC_ALL", "C"},
      {"GIT_CONFIG_NOSYSTEM", "1"},
      {"GIT_CONFIG_GLOBAL", "/dev/null"},
      {"GIT_ATTR_NOSYSTEM", "1"},
      {"GIT_TERMINAL_PROMPT", "0"},
      {"GIT_ALLOW_PROTOCOL", "https:http:ssh"},
      {"GIT_SSH", program}, /* main.c starts ssh with the options for it */
      {"GIT_SSH_VARIANT", "ssh"},
  };
  clearenv();
  for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
    if (setenv(variables[i][0], variables[i][1], 1) < 0)
      return err_set(err, ERR_MEMORY, "not enough memory for git's environment");
  until = now() + seconds;
  return 0;
}

int home_write(const char *path, const char *text, struct err *err) {
  int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  size_t len = strlen(text);
  bool ok = fd >= 0 && write(fd, text, len) == (ssize_t)len;
  int why = errno;
  if (fd >= 0)
    close(fd);
  return ok ? 0 : err_errno(err, why, "%s", path);
}

static size_t bytes_in(const char *folder) {
  DIR *dir = opendir(folder);
  size_t sum = 0;
  for (struct dirent *e; dir && (e = readdir(dir));) {
    struct stat st;
    if (fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
      sum += (size_t)st.st_size;
  }
  if (dir)
    closedir(dir);
  return sum;
}

int program_run(const char *const *argv, const char *input, bool errors, struct buf *output, struct err *err) {
  const struct subprocess_options options = {.argv = argv, .input = input, .output_max = OUTPUT_MAX, .errors_too = errors};
  struct subprocess process;
  if (subprocess_start(&process, &options, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_UNSUPPORTED, "%s is not installed on the master: apt-get install %s", argv[0], argv[0]) : -1;
  struct pollfd ended = {.fd = process.ended, .events = POLLIN};
  bool late = false, large = false;
  while (!late && !large && poll(&ended, 1, LOOK_EVERY_MS) <= 0) {
    late = now() >= until;
    large = bytes_in("repo.git/objects/pack") > GIT_FETCH_MAX || bytes_in("repo.git/lfs/incomplete") > GIT_FILES_MAX;
  }
  int status = subprocess_finish(&process, output);
  if (late)
    return err_set(err, ERR_TIMEOUT, "%s timed out: check that the host is reachable from the master", argv[0]);
  if (large)
    return err_set(err, ERR_TOO_LARGE, "the repository's latest commits exceed %zu MiB", GIT_FETCH_MAX >> 20);
  return WIFEXITED(status) ? WEXITSTATUS(status) : err_set(err, ERR_INTERNAL, "%s was killed by signal %d", argv[0], WTERMSIG(status));
}

int git_run(const char *const *args, bool errors, struct buf *output, struct err *err) {
  return git_run_with_input(args, "", errors, output, err);
}

int git_run_with_input(const char *const *args, const char *input, bool errors, struct buf *output, struct err *err) {
  static const char *const first[] = {"git", git_dir,
                                      "-c",  "core.hooksPath=/dev/null",
                                      "-c",  "core.symlinks=false",      /* a link would lead the reader to other files of the master */
                                      "-c",  "core.bigFileThreshold=1m", /* larger files are not read into memory as a whole */
                                      "-c",  "fetch.unpackLimit=1",
                                      "-c",  "maintenance.auto=false"};
  const char *argv[ARGS_MAX];
  size_t n = sizeof first / sizeof *first;
  memcpy(argv, first, sizeof first);
  while (*args && n < ARGS_MAX - 1)
    argv[n++] = *args++;
  argv[n] = NULL;
  return program_run(argv, input, errors, output, err);
}
