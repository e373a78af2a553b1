#include "orca-agent/node/node_status.h"

#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "common/packages/version.h"
#include "orca-agent/node/faults.h"
#include "orca-agent/node/rejected_logins.h"
#include "orca-agent/node/process_stat.h"

static uint32_t pid_max(void) {
  char text[32];
  uint32_t n = file_read_start("/proc/sys/kernel/pid_max", text, sizeof text) > 0 ? (uint32_t)strtoul(text, NULL, 10) : 0;
  return n ? n : 32768;
}

/* A container with systemd, as tests use them, shares the kernel's boot_id with its host: there the start of process 1 differs. */
static char *boot_of(void) {
  char id[DAEMON_BOOT_MAX];
  struct process_stat init;
  daemon_boot(id);
  return xasprintf("%s.%llu", id, process_stat_read(1, &init) ? init.start_ticks : 0ULL);
}

void agent_node_status_init(struct agent_context *agent) {
  Model__NodeStatus *st = &agent->node;
  struct utsname u;
  model__node_status__init(st);
  st->name = xstrdup(agent->core->node);
  long cores = sysconf(_SC_NPROCESSORS_ONLN), pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
  PB_SET(st, cpu_milli, cores > 0 ? (uint32_t)cores * 1000 : 1000);
  PB_SET(st, memory, pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : 0);
  PB_SET(st, pids, pid_max());
  PB_SET(st, docker_ok, 0);
  PB_SET(st, cgroup, access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? 2 : 1);
  st->version = xstrdup(orca_version);
  PB_SET(st, takes_options, true);
  PB_SET(st, takes_roles, true);
  PB_SET(st, takes_members, true);
  PB_SET(st, feature_level, FEATURE_LEVEL_CURRENT);
  st->boot = boot_of();
  st->docker_version = agent->docker_version;
  st->docker_error = agent->docker_error;
  if (uname(&u) == 0) {
    st->kernel = xstrdup(u.release);
    st->arch = xstrdup(u.machine);
  }
}

void agent_node_status_check_reboot(struct agent_context *agent) {
  bool needs_reboot = access("/run/reboot-required", F_OK) == 0;
  if (PB_GET(&agent->node, needs_reboot, false) == needs_reboot)
    return;
  PB_SET(&agent->node, needs_reboot, needs_reboot);
  agent->report.node_dirty = true;
}

void agent_node_status_fini(struct agent_context *agent) {
  Model__NodeStatus *st = &agent->node;
  char *owned[] = {st->name, st->version, st->kernel, st->arch, st->boot};
  for (size_t n = 0; n < sizeof owned / sizeof *owned; n++)
    if (owned[n] != protobuf_c_empty_string)
      free(owned[n]);
  node_faults_fini(agent);
  rejected_logins_clear(&agent->node);
}
