/* Receives the layers of pushed images from a master. Threads: the loop's. */
#ifndef ORCA_AGENT_PUSHES_LAYER_UPLOAD_H
#define ORCA_AGENT_PUSHES_LAYER_UPLOAD_H

#include "orca-agent/agent.h"

/* Both answer the call, now or later. */
void layer_upload_find(struct agent *a, struct bus_call *call, const Node__FindLayers *what);
void layer_upload_put(struct agent *a, struct bus_call *call, const Node__PutLayer *piece);
void layer_uploads_close(struct agent *a);

#endif
