/* Answers a master that asks for an image before a service moves to this node. The core gets the image, as it does for an instance.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGES_IMAGE_PREFETCH_H
#define ORCA_AGENT_IMAGES_IMAGE_PREFETCH_H

#include "orca-agent/context.h"

struct prefetch_context {
  struct agent_context *agent;
  struct image_prefetch *prefetches;
  uint64_t last_op;
};

/* The pull continues if the master cancels the call. */
void image_prefetch_start(struct prefetch_context *ctx, struct bus_call *call, const Node__Assignment *assignment);
void image_prefetch_finish(struct prefetch_context *ctx, const struct agent_action *act); /* AGENT_ACT_PREFETCHED */
void image_prefetches_close(struct prefetch_context *ctx);                                /* fails the open calls */

#endif
