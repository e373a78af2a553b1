#include "common/spec/rollout/stable_history.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

static uint64_t last_entry(const Model__Rollout *rollout) {
  return rollout->n_stable_history ? rollout->stable_history[rollout->n_stable_history - 1] : 0;
}

/* Keeps the history in ascending order. */
static void record(Model__Rollout *rollout, uint64_t revision) {
  while (last_entry(rollout) > revision)
    rollout->n_stable_history--;
  if (last_entry(rollout) == revision)
    return;

  if (rollout->n_stable_history >= STABLE_HISTORY_MAX)
    memmove(rollout->stable_history, rollout->stable_history + 1, --rollout->n_stable_history * sizeof(uint64_t));

  rollout->stable_history = xreallocarray(rollout->stable_history, rollout->n_stable_history + 1, sizeof(uint64_t));
  rollout->stable_history[rollout->n_stable_history++] = revision;
}

void stable_history_set(Model__Rollout *rollout, uint64_t stable_revision) {
  uint64_t previous = PB_GET(rollout, stable_revision, 0);
  if (last_entry(rollout) != previous) { /* an earlier release completed rollouts without recording them */
    rollout->n_stable_history = 0;
    record(rollout, previous);
  }

  record(rollout, stable_revision);
  PB_SET(rollout, stable_revision, stable_revision);
}
