#include "orca-agent/exec/exec_process.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/json.h"
#include "common/log.h"
#include "common/loop.h"
#include "orca-agent/node/cgroup.h"
#include "orca-agent/node/process_stat.h"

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
