/* Matches a rollout record to its service. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_CURRENT_H
#define ORCA_COMMON_SPEC_ROLLOUT_CURRENT_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Whether the record describes the revision and generation that the service wants. It lags until the scheduler has seen a change, and may be NULL. */
static inline bool rollout_is_current(const Model__Rollout *rollout, const Model__Service *service) {
  return rollout && rollout->revision == service->revision && rollout->generation == service->generation;
}

#endif
