/* Answers measure_volumes (node.proto). Docker reads every file for that, so an answer is used for a minute. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_SIZES_H
#define ORCA_AGENT_VOLUMES_VOLUME_SIZES_H

#include "orca-agent/volumes/volume_context.h"

void volume_sizes_answer(struct volume_context *ctx, struct bus_call *call);
void volume_sizes_close(struct volume_context *ctx); /* after Docker's calls and the masters' have ended */

#endif
