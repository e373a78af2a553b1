#include "orca-agent/builds/build_limits.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/file.h"
#include "orca-agent/builds/build_cgroup.h"

#define PERIOD 100000u /* µs */
#define EVERY_MS 25
#define FAILURES_MAX 8 /* rounds in a row: writes also fail while a step's group is being removed */
#define PROC_TEXT_MAX 8192

struct limit {
  const char *controller;
  int (*set)(const char *group, bool v2, uint64_t value, struct err *err); /* value 0: no limit */
  uint64_t value;
  bool found;
  struct build_cgroup steps;
  unsigned failures;
};

/* ---- one group ---- */

/* Only if it has another one: each write of a CPU quota refills it, so that writes in every round would lift the limit. */
static int write_value(const char *group, const char *file, const char *value, struct err *err) {
  char path[PATH_MAX], has[64];
  snprintf(path, sizeof path, "%.4000s/%.80s", group, file);
  if (file_read_start(path, has, sizeof has) > 0 && strcspn(has, " \n") == strlen(value) && strncmp(has, value, strlen(value)) == 0)
    return 0;
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  int rc = fd < 0 || write(fd, value, strlen(value)) < 0 ? err_errno(err, errno, "/sys/fs/cgroup%s", path + strlen(BUILD_LIMITS_ROOT)) : 0;
  if (fd >= 0)
    close(fd);
  return rc;
}

/* For a file that not every kernel has. */
static int write_optional(const char *group, const char *file, const char *value, struct err *err) {
  return write_value(group, file, value, err) < 0 && err->sys_errno != ENOENT ? -1 : 0;
}

static int set_memory(const char *group, bool v2, uint64_t bytes, struct err *err) {
  char text[32];
  if (bytes)
    snprintf(text, sizeof text, "%" PRIu64, bytes);
  else
    snprintf(text, sizeof text, v2 ? "max" : "-1");
  if (v2)
    return write_optional(group, "memory.swap.max", bytes ? "0" : "max", err) < 0 ? -1 : write_value(group, "memory.max", text, err);
  /* The limit with swap can't be below the one without: it is raised first, but lowered last. */
  bool swap_set = write_optional(group, "memory.memsw.limit_in_bytes", text, err) == 0;
  if (write_value(group, "memory.limit_in_bytes", text, err) < 0)
    return -1;
  return swap_set ? 0 : write_optional(group, "memory.memsw.limit_in_bytes", text, err);
}

/* A low priority is a quarter of a container's weight: busy services slow a build down, but cannot stop it. */
static int set_priority(const char *group, bool v2, bool low, struct err *err) {
  /* An idle group accepts no weight, and earlier versions may have left the parent idle. */
  if (write_optional(group, "cpu.idle", "0", err) < 0)
    return -1;

  if (v2)
    return write_value(group, "cpu.weight", low ? "25" : "100", err);
  return write_value(group, "cpu.shares", low ? "256" : "1024", err);
}

static int set_cpu(const char *group, bool v2, uint64_t milli, struct err *err) {
  char text[32];
  if (milli)
    snprintf(text, sizeof text, "%" PRIu64, milli * (PERIOD / 1000)); /* of the period that new groups have */
  else
    snprintf(text, sizeof text, v2 ? "max" : "-1");
  return set_priority(group, v2, milli != 0, err) < 0 ? -1 : write_value(group, v2 ? "cpu.max" : "cpu.cfs_quota_us", text, err);
}

/* ---- all steps ---- */

static int apply(const struct limit *l, uint64_t value, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, BUILD_LIMITS_ROOT "%.3000s", l->steps.path);
  if (!l->steps.shared) /* made before the first step, which then is never without its limit */
    return mkdir(path, 0755) < 0 && errno != EEXIST ? err_errno(err, errno, "/sys/fs/cgroup%s", l->steps.path)
                                                    : l->set(path, l->steps.v2, value, err);
  DIR *dir = opendir(path);
  if (!dir)
    return err_errno(err, errno, "/sys/fs/cgroup%s", l->steps.path);
  struct err why;
  int rc = 0;
  for (const struct dirent *e; (e = readdir(dir));) {
    snprintf(path, sizeof path, BUILD_LIMITS_ROOT "%.3000s/%.255s", l->steps.path, e->d_name);
    if (build_cgroup_is_step(e->d_name) && l->set(path, l->steps.v2, value, &why) < 0) {
      *err = why;
      rc = -1;
    }
  }
  closedir(dir);
  return rc;
}

static void warn(const struct limit *l, const struct err *err) {
  printf("[build] %s is not applied: %s\n", l->controller, err->msg);
}

/* Warns once. */
static void keep(struct limit *l, bool first) {
  struct err err;
  if (!l->found)
    return;
  bool ok = apply(l, l->value, &err) == 0;
  if (l->failures == FAILURES_MAX)
    return;
  l->failures = ok ? 0 : first && !l->steps.shared ? FAILURES_MAX : l->failures + 1;
  if (l->failures == FAILURES_MAX)
    warn(l, &err);
}

/* ---- the program ---- */

/* Neither a rootless engine nor one in a container, which has a second pid. */
static bool is_system_dockerd(const char *pid) {
  char path[300], status[PROC_TEXT_MAX], alone[300];
  snprintf(path, sizeof path, "/proc/%.255s/status", pid);
  snprintf(alone, sizeof alone, "\nNSpid:\t%.255s\n", pid);
  return file_read_start(path, status, sizeof status) > 0 && strncmp(status, "Name:\tdockerd\n", 14) == 0 && strstr(status, "\nUid:\t0\t") &&
         strstr(status, alone);
}

static void read_groups_of_dockerd(char out[PROC_TEXT_MAX]) {
  DIR *proc = opendir("/proc");
  *out = 0;
  for (const struct dirent *e; proc && !*out && (e = readdir(proc));) {
    char path[300];
    snprintf(path, sizeof path, "/proc/%.255s/cgroup", e->d_name);
    if (*e->d_name >= '1' && *e->d_name <= '9' && is_system_dockerd(e->d_name))
      file_read_start(path, out, PROC_TEXT_MAX);
  }
  if (proc)
    closedir(proc);
}

int build_limits_main(char **argv) {
  struct limit limits[] = {{.controller = "memory", .set = set_memory, .value = strtoull(argv[1], NULL, 10)},
                           {.controller = "cpu", .set = set_cpu, .value = strtoull(argv[2], NULL, 10)}};
  const size_t count = sizeof limits / sizeof *limits;
  char own[PROC_TEXT_MAX], dockerd[PROC_TEXT_MAX];
  struct err err;
  sigset_t end;
  sigemptyset(&end);
  sigaddset(&end, SIGTERM);
  sigprocmask(SIG_BLOCK, &end, NULL);
  setvbuf(stdout, NULL, _IOLBF, 0);
  file_read_start("/proc/self/cgroup", own, sizeof own); /* empty after an error, which build_cgroup_find() reports */
  read_groups_of_dockerd(dockerd);
  for (struct limit *l = limits; l < limits + count; l++) {
    l->found = build_cgroup_find(l->controller, own, dockerd, &l->steps, &err) == 0;
    if (!l->found)
      warn(l, &err);
    keep(l, true);
  }
  puts(BUILD_LIMITS_READY);
  const struct timespec pause = {.tv_nsec = EVERY_MS * 1000000L};
  for (uint64_t rounds = strtoull(argv[3], NULL, 10) / EVERY_MS + 1; rounds && sigtimedwait(&end, NULL, &pause) < 0; rounds--)
    for (size_t i = 0; i < count; i++)
      keep(&limits[i], false);
  int status = 0;
  for (size_t i = 0; i < count; i++) /* a parent stays, and would limit `docker build` too */
    status |= limits[i].found && !limits[i].steps.shared && apply(&limits[i], 0, &err) < 0;
  return status;
}
