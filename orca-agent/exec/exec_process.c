#include "orca-agent/exec/exec_process.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/file.h"
#include "common/json.h"
#include "common/log.h"
#include "common/loop.h"
#include "orca-agent/node/cgroup.h"
#include "orca-agent/node/process_stat.h"

#define PROC_TEXT 4096
#define DEPTH_MAX 16u

pid_t exec_process_pid(const json_t *exec) {
  json_int_t pid = json_int(exec, "Pid");
  return pid > 1 && pid < INT32_MAX ? (pid_t)pid : 0;
}

/* The pid may have been reused: signal it only if it is in the container's cgroup. */
static bool is_of_container(const char *container, pid_t pid) {
  struct cgroup_paths paths;
  if (cgroup_find("/proc", "/sys/fs/cgroup", pid, &paths) < 0)
    return false;
  bool is = strstr(paths.cpu, container) || strstr(paths.memory, container) || strstr(paths.pids, container);
  cgroup_paths_free(&paths);
  return is;
}

int64_t exec_process_age(const char *container, pid_t pid) {
  struct process_stat stat;
  if (!process_stat_read(pid, &stat))
    return kill(pid, 0) < 0 && errno == ESRCH ? EXEC_PROCESS_ENDED : EXEC_PROCESS_UNKNOWN;
  if (stat.is_zombie)
    return EXEC_PROCESS_ENDED;
  if (!is_of_container(container, pid))
    return EXEC_PROCESS_UNKNOWN;

  int64_t age = clock_ns(CLOCK_BOOTTIME) - (int64_t)stat.start_ticks * (NS_PER_SEC / sysconf(_SC_CLK_TCK));
  return age > 0 ? age : 0;
}

/* An exec's process leads its own session and process group. On a terminal the kernel sends SIGHUP to the foreground group when it ends. */
bool exec_process_signal(const char *container, pid_t pid, int signo) {
  pid_t group = pid > 1 ? getpgid(pid) : -1;
  if (group < 0)
    return false;
  if (!is_of_container(container, pid)) {
    log_warn("an orphaned exec command was left running", "container", container, "pid", log_i64(pid), "error",
             "cannot verify that the process belongs to the container");
    return false;
  }
  pid_t to = group == pid ? -pid : pid;
  if (kill(to, signo) == 0) {
    kill(to, SIGCONT); /* so that stopped processes receive the signal too */
    return true;
  }
  if (errno != ESRCH)
    log_warn("failed to terminate an orphaned exec command", "container", container, "pid", log_i64(pid), "error", strerror(errno));
  return false;
}

/* Whether the process is PostgreSQL, and PID 1 of its innermost namespace. */
static bool is_postgres_init(pid_t pid) {
  char path[64], status[PROC_TEXT];
  snprintf(path, sizeof path, "/proc/%d/status", (int)pid);
  if (file_read_start(path, status, sizeof status) <= 0)
    return false;

  const char *ids = strstr(status, "\nNSpid:"), *end = ids ? strchr(ids + 1, '\n') : NULL;
  bool is_postgres = strncmp(status, "Name:\tpostgres\n", 15) == 0 || strncmp(status, "Name:\tpostmaster\n", 17) == 0;
  return is_postgres && end && strncmp(end - 2, "\t1", 2) == 0;
}

bool exec_process_must_reap(pid_t pid) {
  struct cgroup_paths paths;
  if (cgroup_find("/proc", "/sys/fs/cgroup", pid, &paths) < 0)
    return false;

  char path[PATH_MAX], members[4 * PROC_TEXT];
  snprintf(path, sizeof path, "%.4000s/cgroup.procs", paths.memory);
  cgroup_paths_free(&paths);
  if (file_read_start(path, members, sizeof members) <= 0)
    return false;

  char *end = members;
  for (pid_t member; (member = (pid_t)strtol(end, &end, 10)) > 0;)
    if (is_postgres_init(member))
      return true;
  return false;
}

/* A shell that gets SIGINT reaps its running command, and then exits instead of starting the next one. Other programs would exit at once. */
static bool is_shell(pid_t pid) {
  static const char *const shells[] = {"sh\n", "dash\n", "ash\n", "bash\n"};
  char path[64], name[32];
  snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
  if (file_read_start(path, name, sizeof name) <= 0)
    return false;

  for (size_t i = 0; i < sizeof shells / sizeof *shells; i++)
    if (strcmp(name, shells[i]) == 0)
      return true;
  return false;
}

static void send_signal(pid_t pid, int signo) {
  if (kill(pid, signo) < 0 && errno != ESRCH)
    log_warn("failed to terminate a process of an exec command", "pid", log_i64(pid), "error", strerror(errno));
}

/* Returns whether the process has no child in the session, so that it is a leaf itself. */
static bool signal_leaves_below(pid_t pid, pid_t session, int signo, unsigned depth) {
  char path[64], children[PROC_TEXT];
  snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)pid, (int)pid);
  if (depth == DEPTH_MAX || file_read_start(path, children, sizeof children) <= 0)
    return true;

  bool is_leaf = true;
  char *end = children;
  for (pid_t child; (child = (pid_t)strtol(end, &end, 10)) > 1 && *end == ' ';) { /* without the space, the number was truncated */
    if (getsid(child) != session)
      continue;

    if (is_leaf && is_shell(pid))
      send_signal(pid, SIGINT);
    is_leaf = false;

    if (signal_leaves_below(child, session, signo, depth + 1))
      send_signal(child, signo);
  }
  return is_leaf;
}

bool exec_process_signal_leaves(const char *container, pid_t pid, int signo) {
  if (pid > 1 && is_of_container(container, pid) && !signal_leaves_below(pid, getsid(pid), signo, 0))
    return true;
  return exec_process_signal(container, pid, signo);
}
