/* The container that limits the steps of a build while it runs (build_limits.h): the agent may not write to control groups. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_LIMITER_H
#define ORCA_AGENT_BUILDS_BUILD_LIMITER_H

#include <stdint.h>

#include "orca-agent/context.h"

struct build_limits {
  uint64_t memory; /* bytes */
  uint32_t cpu_milli;
  uint64_t timeout_ms; /* the container ends by itself then, should its agent forget it */
};
/* Neither is called before build_limiter_start() returns, or after build_limiter_stop(). Both may stop the limiter. */
struct build_limiter_ops {
  void (*ready)(void *arg);                  /* steps may start; called once, also after warnings */
  void (*warn)(void *arg, const char *text); /* which limit does not hold, and why */
};
struct build_limiter;
struct build_limiter *build_limiter_start(struct agent_context *agent, const struct build_limits *limits, const struct build_limiter_ops *ops,
                                          void *arg);
void build_limiter_stop(struct build_limiter *limiter); /* takes NULL */

#endif
