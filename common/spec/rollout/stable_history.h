/* The revisions that have been stable, for a rollback without a number. Threads: none. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_STABLE_HISTORY_H
#define ORCA_COMMON_SPEC_ROLLOUT_STABLE_HISTORY_H

#include "proto/model.pb-c.h"

#define STABLE_HISTORY_MAX 16u

/* Sets the stable revision. A lower number is a rollback, which also removes the revisions that it undoes from the history. */
void stable_history_set(Model__Rollout *rollout, uint64_t stable_revision);

#endif
