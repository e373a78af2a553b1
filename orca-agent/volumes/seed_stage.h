/* Answers a sync request, which precedes a deploy: compares the user's directory with the volume, and stages the new version for
 * seed_apply(). Threads: any; blocks, and locks the volume. */
#ifndef ORCA_AGENT_VOLUMES_SEED_STAGE_H
#define ORCA_AGENT_VOLUMES_SEED_STAGE_H

#include <jansson.h>

#include "common/err.h"

/* input: a regular file with the request (common/spec/seed/seed_document.h). Returns a SeedReport of the REST API, which the caller owns, or NULL.
 * The report for a SeedState.check has "conflict" or "skipped". */
json_t *seed_stage(int top, int input, struct err *err);

#endif
