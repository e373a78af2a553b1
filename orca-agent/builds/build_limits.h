/* `orca-agent limit-builds MEMORY CPU_MILLI TIMEOUT_MS` writes limits and a low CPU weight to the control groups of BuildKit's steps, until
 * SIGTERM or the timeout. It runs as root in a container (build_limiter.h) that has the machine's processes and control groups.
 *
 * It prints a line for each limit that it can't set, and BUILD_LIMITS_READY once steps may start. Threads: none. */
#ifndef ORCA_AGENT_BUILDS_BUILD_LIMITS_H
#define ORCA_AGENT_BUILDS_BUILD_LIMITS_H

#define BUILD_LIMITS_ROOT "/cgroups" /* where the container has /sys/fs/cgroup */
#define BUILD_LIMITS_READY "ready"

int build_limits_main(char **argv); /* returns the exit code */

#endif
