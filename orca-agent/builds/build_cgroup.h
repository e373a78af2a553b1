/* Where the steps of BuildKit have their control groups. Docker's API neither limits them nor names the place, which depends on its cgroup driver:
 *
 *   cgroupfs             PARENT/buildkit/ID, where containers are PARENT/ID
 *   systemd, cgroup v2   system.slice:docker:ID beside the group of dockerd
 *   systemd, cgroup v1   system.slice:docker:ID below the group of dockerd
 *
 * BuildKit passes systemd's notation to runc without --systemd-cgroup, so runc takes it for a relative path. Threads: pure functions. */
#ifndef ORCA_AGENT_BUILDS_BUILD_CGROUP_H
#define ORCA_AGENT_BUILDS_BUILD_CGROUP_H

#include <limits.h>
#include <stdbool.h>

#include "common/err.h"

struct build_cgroup {
  char path[PATH_MAX]; /* of the steps' parent, below /sys/fs/cgroup: "/system.slice", "/memory/docker/buildkit" */
  bool v2;
  bool shared; /* it has other groups too: each step must be limited by itself */
};

/* controller: "memory" or "cpu". container, dockerd: /proc/PID/cgroup of any container and of dockerd ("" if unknown), in the host's namespace. */
int build_cgroup_find(const char *controller, const char *container, const char *dockerd, struct build_cgroup *ret, struct err *err);
/* Whether a group below a shared parent is that of a step. */
bool build_cgroup_is_step(const char *name);

#endif
