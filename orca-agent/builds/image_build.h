/* Builds one image at a time with Docker's BuildKit. The context comes as the input of a stream of a master, the build's output goes back on it
 * (StartExec.build). Every step has a limit of memory and of CPU, and the lowest weight beside services; the build as a whole has a deadline. When
 * the stream is cancelled or lost, Docker ends the build. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_IMAGE_BUILD_H
#define ORCA_AGENT_BUILDS_IMAGE_BUILD_H

#include "orca-agent/builds/build_context.h"
#include "proto/node.pb-c.h"

/* Answers the call, now or later. */
void image_build_start(struct build_context *ctx, struct bus_call *call, const Node__StartExec *m);
/* false: the input is not for a build. */
bool image_build_input(struct build_context *ctx, struct bus_call *call, const Node__ExecInput *m);
void image_build_close(struct build_context *ctx); /* call it before Docker's client is freed */

#endif
