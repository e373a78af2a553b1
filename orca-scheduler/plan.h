/* Predicts what the scheduler would do if some changes were stored now: runs the scheduler's core on a copy of its state and assumes that everything
 * succeeds.
 *
 * In the simulation a new instance becomes ready at once, draining and stopping take no time, and the clock advances when the core waits (min_ready).
 * Failing instances keep failing, nothing changes on a node that is not ready, and rollouts do not time out. The steps show what the scheduler
 * decides and in which order, not how long it takes. Bounded: PLAN_MAX_STEPS steps, PLAN_MAX_ROUNDS rounds of the core; beyond them the last step is
 * "more". It runs in slices, so that it does not delay the real scheduling. Threads: none; no clock; the original core is not changed, and may change
 * or be freed between slices. */
#ifndef ORCA_SCHEDULER_PLAN_H
#define ORCA_SCHEDULER_PLAN_H

#include "orca-scheduler/sched_core.h"
#include "proto/node.pb-c.h"

#define PLAN_MAX_STEPS 4000u
#define PLAN_MAX_ROUNDS 20000u
#define PLAN_MAX_CHANGES 20000u

struct sched_plan;

/* Copies the core and the request. Returns NULL and sets *err when the changes are malformed or too many. The caller frees the
 * plan. */
struct sched_plan *sched_plan_new(const struct sched_core *core, const Node__Plan *ask, int64_t now_ms, struct err *err);
/* Runs at most `rounds` rounds. Returns 1 when more are needed, 0 when sched_plan_result() is complete, -1 on failure. */
int sched_plan_advance(struct sched_plan *plan, unsigned rounds, struct err *err);
const Node__Planned *sched_plan_result(const struct sched_plan *plan); /* owned by the plan */
void sched_plan_free(struct sched_plan *plan);                         /* accepts NULL */

#endif
