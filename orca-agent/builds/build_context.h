/* What builds need. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_CONTEXT_H
#define ORCA_AGENT_BUILDS_BUILD_CONTEXT_H

#include "orca-agent/context.h"

struct build_context {
  struct agent_context *agent;
  struct network *network;
  struct fetch_context *fetches;

  struct image_build *build; /* NULL: none runs */
};

#endif
