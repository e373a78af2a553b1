#include "orca-agent/node/blocked_execs.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/file.h"
#include "common/log.h"
#include "orca-agent/node/process_stat.h"

#define CONTAINER_ID_LENGTH 64
#define COMMAND_LINE_MAX 4096

static bool is_runc(pid_t pid) {
  char path[32], name[32];
  snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
  return file_read_start(path, name, sizeof name) > 0 && strcmp(name, "runc\n") == 0;
}

/* Returns the container ID if the NUL-separated arguments are those of `runc OPTIONS exec OPTIONS ID`, else NULL. */
static const char *exec_target(const char *arguments, size_t length) {
  static const char verb[] = "\0exec";
  if (!memmem(arguments, length, verb, sizeof verb))
    return NULL;

  const char *last = (const char *)memrchr(arguments, '\0', length - 1) + 1;
  return strlen(last) == CONTAINER_ID_LENGTH ? last : NULL;
}

static bool has_age(pid_t pid, unsigned seconds) {
  struct process_stat process;
  struct timespec now;
  if (!process_stat_read(pid, &process) || clock_gettime(CLOCK_BOOTTIME, &now) < 0)
    return false;

  double started = (double)process.start_ticks / (double)sysconf(_SC_CLK_TCK);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9 - started >= seconds;
}

static void kill_if_blocked(pid_t pid, const char *containers, unsigned min_age_seconds) {
  char path[32], arguments[COMMAND_LINE_MAX];
  snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
  ssize_t length = file_read_start(path, arguments, sizeof arguments);

  const char *container = length > 0 ? exec_target(arguments, (size_t)length) : NULL;
  if (!container || !strstr(containers, container) || !has_age(pid, min_age_seconds))
    return;

  if (kill(pid, SIGKILL) == 0)
    log_warn("canceled an exec that prevented a container from resuming", "container", container);
  else if (errno != ESRCH)
    log_warn("failed to cancel an exec that prevents a container from resuming", "container", container, "error", strerror(errno));
}

void blocked_execs_kill(const char *containers, unsigned min_age_seconds) {
  if (!*containers)
    return;

  DIR *proc = opendir("/proc");
  if (!proc) {
    log_warn("failed to list processes", "error", strerror(errno));
    return;
  }

  for (const struct dirent *entry; (entry = readdir(proc));) {
    pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
    if (pid > 0 && is_runc(pid)) /* reading another process's arguments can block */
      kill_if_blocked(pid, containers, min_age_seconds);
  }
  closedir(proc);
}
