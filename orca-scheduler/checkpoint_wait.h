/* The scheduler's side of common/spec/rollout/checkpoint_gate.h. Threads: none. */
#ifndef ORCA_SCHEDULER_CHECKPOINT_WAIT_H
#define ORCA_SCHEDULER_CHECKPOINT_WAIT_H

#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-scheduler/dependencies.h"

enum checkpoint_gate checkpoint_wait_gate(const struct sched_state *state, const struct sched_service *service); /* also of a job */
/* Returns whether the revision must not start, and sets *ret if so. */
bool checkpoint_wait_blocks(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                            struct dependency_wait *ret);
/* Returns whether the rollout keeps its present target, because a new one would replace instances before the checkpoint is complete. */
bool checkpoint_wait_keeps_target(const struct sched_state *state, const struct sched_service *service);
/* Returns whether the service has no instances, and must not start its stable revision only for the duration of the wait. */
bool checkpoint_wait_keeps_idle(const struct sched_state *state, const struct sched_service *service);
/* Returns the revision that a job's schedule runs instead of `wanted`; 0: none. */
uint64_t checkpoint_wait_job_revision(const struct sched_state *state, const struct sched_service *job, uint64_t wanted);

#endif
