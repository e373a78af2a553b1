/* A copy of the scheduler's state, for the simulation of a plan. Services that the plan cannot affect are left out; their resources stay in use.
 *
 * Cost: some µs for each node and each copied record, and a read of every other instance. History is not copied. Threads: none. */
#ifndef ORCA_SCHEDULER_SCHED_COPY_H
#define ORCA_SCHEDULER_SCHED_COPY_H

#include "orca-scheduler/sched_state.h"
#include "proto/node.pb-c.h"

/* `to` must be initialised and empty. */
void sched_state_copy(struct sched_state *to, const struct sched_state *from, const Node__Plan *ask, int64_t now_ms);

#endif
