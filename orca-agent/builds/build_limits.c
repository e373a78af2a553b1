#include "orca-agent/builds/build_limits.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orca-agent/tools/tool_container.h"

#define PERIOD 100000u  /* µs */
#define ROOT "/cgroups" /* where the container has the machine's */
#define EVERY_NS 50000000

/* 0 also when the file, and so the controller, is not there. */
static int write_value(const char *group, const char *file, const char *value) {
  char path[PATH_MAX];
  if (snprintf(path, sizeof path, "%s/%s", group, file) >= (int)sizeof path)
    return -1;
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return access(path, F_OK) == 0 ? -1 : 0;
  ssize_t n = write(fd, value, strlen(value));
  close(fd);
  return n < 0 ? -1 : 0;
}

/* Only what leaves a core idle goes to this group. Linux before 5.15 knows but weights, of which these are the lowest. */
static int put_last(const char *group) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.4000s/cpu.idle", group);
  return access(path, F_OK) == 0 ? write_value(group, "cpu.idle", "1")
                                 : write_value(group, "cpu.shares", "2") | write_value(group, "cpu.weight", "1");
}

/* Names of both versions of control groups: each has one of them. */
static int limit(const char *group, uint64_t memory, uint32_t cpu_milli) {
  char bytes[32], quota[16], whole[40], period[16];
  snprintf(bytes, sizeof bytes, "%" PRIu64, memory);
  snprintf(quota, sizeof quota, "%u", cpu_milli * (PERIOD / 1000));
  snprintf(period, sizeof period, "%u", PERIOD);
  snprintf(whole, sizeof whole, "%s %s", quota, period);
  int rc = write_value(group, "memory.limit_in_bytes", bytes) | write_value(group, "memory.max", bytes);
  rc |= write_value(group, "cpu.cfs_period_us", period) | write_value(group, "cpu.cfs_quota_us", quota) | write_value(group, "cpu.max", whole);
  rc |= put_last(group);
  write_value(group, "memory.memsw.limit_in_bytes", bytes); /* not on machines without swap accounting */
  write_value(group, "memory.swap.max", "0");
  return rc ? -1 : 0;
}

/* Docker puts the steps below docker/buildkit, or beside the others as system.slice:docker:ID where systemd manages the groups. */
static int limit_below(const char *root, uint64_t memory, uint32_t cpu_milli) {
  static const char prefix[] = "system.slice:docker:";
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.3900s/docker/buildkit", root);
  int rc = access(path, F_OK) == 0 ? limit(path, memory, cpu_milli) : 0;
  snprintf(path, sizeof path, "%.3900s/" BUILD_GROUP, root);
  rc |= put_last(path);
  snprintf(path, sizeof path, "%.3900s/" BUILD_SLICE, root);
  rc |= put_last(path);
  DIR *dir = opendir(root);
  for (const struct dirent *e; dir && (e = readdir(dir));) {
    if (strncmp(e->d_name, prefix, sizeof prefix - 1) != 0)
      continue;
    snprintf(path, sizeof path, "%.3800s/%.250s", root, e->d_name);
    rc |= limit(path, memory, cpu_milli);
  }
  if (dir)
    closedir(dir);
  return rc;
}

/* Each step may have a new group. */
static int limit_all(uint64_t memory, uint32_t cpu_milli) {
  static const char *const roots[] = {ROOT, ROOT "/memory", ROOT "/cpu"}; /* the latter two in version 1 */
  int rc = 0;
  for (size_t i = 0; i < sizeof roots / sizeof *roots; i++)
    rc |= access(roots[i], F_OK) == 0 ? limit_below(roots[i], memory, cpu_milli) : 0;
  return rc;
}

int build_limits_main(char **argv) {
  uint64_t memory = strtoull(argv[1], NULL, 10), rounds = strtoull(argv[3], NULL, 10) * 1000000 / EVERY_NS;
  uint32_t cpu_milli = (uint32_t)strtoul(argv[2], NULL, 10);
  bool said = false;
  for (; rounds; rounds--) {
    if (limit_all(memory, cpu_milli) < 0 && !said) {
      said = true;
      fputs("a control group can't be written\n", stderr);
    }
    nanosleep(&(struct timespec){.tv_nsec = EVERY_NS}, NULL);
  }
  return said;
}

/* ---- its container ---- */

struct build_limiter {
  struct agent *a;
  void (*done)(void *arg, const char *error);
  void *arg;
  bool started, stopped;
  char name[AGENT_NAME_MAX];
};

static json_t *body(const struct agent_core *core, const struct build_limits *limits) {
  json_t *args = json_pack("[s, o, o, o]", "limit-builds", json_sprintf("%" PRIu64, limits->memory), json_sprintf("%u", limits->cpu_milli),
                           json_sprintf("%" PRIu64, limits->timeout_ms));
  json_t *mounts = json_pack("[o]", tool_container_bind("/sys/fs/cgroup", ROOT, false));
  return tool_container_json(core, NULL, args, mounts, json_pack("{s:b}", "AutoRemove", 1));
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  (void)reply; /* it ends by itself, too */
  free(arg);
}

static void remove_container(struct build_limiter *l) {
  if (l->a->closing)
    free(l);
  else
    docker_ask(l->a->docker, on_removed, l, 60 * NS_PER_SEC, NULL, "DELETE", "/containers/%s?force=1&v=1", l->name);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct build_limiter *l = arg;
  (void)id;
  l->started = true;
  if (l->stopped)
    remove_container(l);
  else
    l->done(l->arg, *error ? error : NULL);
}

struct build_limiter *build_limiter_start(struct agent *a, const struct build_limits *limits, void (*done)(void *arg, const char *error), void *arg) {
  struct build_limiter *l = xcalloc(1, sizeof *l);
  *l = (struct build_limiter){.a = a, .done = done, .arg = arg};
  /* The container of the build before may still be being removed. */
  snprintf(l->name, sizeof l->name, "orca-%s-%s-build-limits-%" PRId64, a->core.cluster8, a->core.node, loop_now(a->loop) / NS_PER_MS);
  tool_container_start(a, l->name, body(&a->core, limits), on_started, l);
  return l;
}

void build_limiter_stop(struct build_limiter *l) {
  if (!l)
    return;
  l->stopped = true;
  if (l->started) /* else on_started() does it */
    remove_container(l);
}
