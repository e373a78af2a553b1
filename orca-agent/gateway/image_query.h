/* Answers the masters' question before a deploy: which images do the tags of some services refer to on this node now?
 * Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_IMAGE_QUERY_H
#define ORCA_AGENT_GATEWAY_IMAGE_QUERY_H

#include "orca-agent/context.h"

#define IMAGE_QUERY_MAX 256u

/* Always answers the call, also on failure. image_cache: the directory of image_cache.h; borrowed until then. */
void image_query(struct agent_context *agent, const char *image_cache, const Node__LookAtImages *what, struct bus_call *call);

#endif
