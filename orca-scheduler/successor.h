/* Predicts whether the successor of an old instance could start, so that a rollout that stops first does not cause needless downtime.
 *
 * A false positive would block a valid deploy, so the prediction is optimistic: it frees the resources of all instances that are about to stop, also
 * those of other services, and ignores constraints that such a stop may change. Threads: none. */
#ifndef ORCA_SCHEDULER_SUCCESSOR_H
#define ORCA_SCHEDULER_SUCCESSOR_H

#include "orca-scheduler/sched_state.h"

/* Returns whether one more instance of the revision could not start now, and sets `why` if so. member: 0 unless the service has `identity`. */
bool successor_is_blocked(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                          uint32_t member, char why[ROLLOUT_TEXT]);

#endif
