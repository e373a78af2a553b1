/* Gives Docker a pushed image: an archive of its configuration and of the project's layer files. The agent writes the archive itself, so its only
 * name is one below IMAGE_REF_BUILT. Threads: the loop's. */
#ifndef ORCA_AGENT_PUSHES_IMAGE_LOAD_H
#define ORCA_AGENT_PUSHES_IMAGE_LOAD_H

#include "orca-agent/context.h"

/* Answers the call, now or later. */
void image_load(struct agent_context *agent, struct bus_call *call, const Node__LoadImage *what);

#endif
