/* Generates the Dockerfile of a build context that has none (common/application/). Threads: pure functions. */
#ifndef ORCA_AGENT_BUILDS_BUILD_GENERATOR_H
#define ORCA_AGENT_BUILDS_BUILD_GENERATOR_H

#include "common/buf.h"
#include "common/err.h"
#include "orca-agent/builds/context_index.h"
#include "proto/node.pb-c.h"

/* Returns 1 after appending to `dockerfile` and showing it in `log`, 0 if the context is left to nixpacks, or -1. */
int build_generate(const struct context_index *context, const Node__BuildImage *order, bool has_nixpacks, struct buf *dockerfile, struct buf *log,
                   struct err *err);

#endif
