/* A deep copy of the scheduler's state, for simulations.
 *
 * Cost: every record is packed and unpacked once, some µs each. History is not copied. Threads: none. */
#ifndef ORCA_SCHEDULER_SCHED_COPY_H
#define ORCA_SCHEDULER_SCHED_COPY_H

#include "orca-scheduler/sched_state.h"

/* `to` must be initialised and empty. */
void sched_state_copy(struct sched_state *to, const struct sched_state *from, int64_t now_ms);

#endif
