/* Orders a service or job that has `inherit` after its parent, so that new code starts only once the parent's release command has run and its
 * rollout has succeeded. Threads: none. */
#ifndef ORCA_SCHEDULER_PARENT_ROLLOUT_H
#define ORCA_SCHEDULER_PARENT_ROLLOUT_H

#include "orca-scheduler/dependencies.h"

/* Returns whether a revision that has never completed may start, and otherwise sets `why`. */
enum dependency_state parent_rollout_check(const struct sched_state *state, const struct sched_service *child, const struct sched_revision *revision,
                                           char why[ROLLOUT_TEXT]);

/* Returns the revision for new runs of a job. A schedule stays on the parent's stable code until the parent's rollout has completed. */
uint64_t parent_rollout_job_revision(const struct sched_state *state, const struct sched_service *job);

#endif
