/* What Docker takes by no request, and so is written to the control groups of a build's steps: that services go first, and all limits of the steps
 * that BuildKit runs. The agent may not do that itself: this program runs as root in a container meanwhile. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_LIMITS_H
#define ORCA_AGENT_BUILDS_BUILD_LIMITS_H

#include <stdint.h>

#include "orca-agent/agent.h"

/* The parent of the older builder's steps, by the manager of control groups: only beside the system's own groups does a weight hold against these. */
#define BUILD_GROUP "orca-builds"
#define BUILD_SLICE BUILD_GROUP ".slice"

struct build_limits {
  uint64_t memory; /* bytes */
  uint32_t cpu_milli;
  uint64_t timeout_ms; /* the container ends by itself then, should its agent forget it */
};
struct build_limiter;
/* done: the limits hold from now on; or why they don't. It may be called before this returns. */
struct build_limiter *build_limiter_start(struct agent *a, const struct build_limits *limits, void (*done)(void *arg, const char *error), void *arg);
void build_limiter_stop(struct build_limiter *limiter); /* takes NULL */

/* `orca-agent limit-builds MEMORY CPU_MILLI TIMEOUT_MS`: what runs in the container. Returns the exit code. */
int build_limits_main(char **argv);

#endif
