/* Receives the layers of pushed images from a master. Threads: the loop's. */
#ifndef ORCA_AGENT_PUSHES_LAYER_UPLOAD_H
#define ORCA_AGENT_PUSHES_LAYER_UPLOAD_H

#include "orca-agent/context.h"

struct upload_context {
  struct agent_context *agent;
  struct layer_upload *uploads;
};

/* Both answer the call, now or later. */
void layer_upload_find(struct upload_context *ctx, struct bus_call *call, const Node__FindLayers *what);
void layer_upload_put(struct upload_context *ctx, struct bus_call *call, const Node__PutLayer *piece);
void layer_uploads_close(struct upload_context *ctx);

#endif
