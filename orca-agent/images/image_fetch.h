/* Gets an image that is in no registry from a node that has it, through a master, and loads it. Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGES_IMAGE_FETCH_H
#define ORCA_AGENT_IMAGES_IMAGE_FETCH_H

#include "orca-agent/context.h"

struct fetch_context {
  struct agent_context *agent;
  struct cleaner *cleaner;
  struct image_fetch *image_fetches;
};

/* Concurrent requests for one image share a transfer. `done` is called once, never before this returns. id: "sha256:…"; image_copies.h has the
 * image's id on this node afterwards. */
typedef void image_fetch_fn(void *arg, enum err_code code, const char *why);
void image_fetch(struct fetch_context *ctx, struct bus_conn *master, const char *id, image_fetch_fn *done, void *arg);
/* Fetches a spare copy at a master's request, and answers its call. */
void image_fetch_copy(struct fetch_context *ctx, struct bus_conn *master, struct bus_call *call, const char *id);

#endif
