#include "orca-scheduler/stable_history.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

static void append(Model__Rollout *rollout, uint64_t revision) {
  if (rollout->n_earlier_stable >= STABLE_HISTORY_MAX)
    memmove(rollout->earlier_stable, rollout->earlier_stable + 1, --rollout->n_earlier_stable * sizeof(uint64_t));

  rollout->earlier_stable = xreallocarray(rollout->earlier_stable, rollout->n_earlier_stable + 1, sizeof(uint64_t));
  rollout->earlier_stable[rollout->n_earlier_stable++] = revision;
}

void stable_history_set(Model__Rollout *rollout, uint64_t stable_revision) {
  uint64_t previous = PB_GET(rollout, stable_revision, 0);
  PB_SET(rollout, stable_revision, stable_revision);

  if (previous && previous < stable_revision)
    append(rollout, previous);
  while (rollout->n_earlier_stable && rollout->earlier_stable[rollout->n_earlier_stable - 1] >= stable_revision)
    rollout->n_earlier_stable--;
}
