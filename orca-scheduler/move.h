/* One instance that is to run on another node (Service.move): it is replaced there like an instance of a node that is being drained.
 * Threads: pure functions of the state. */
#ifndef ORCA_SCHEDULER_MOVE_H
#define ORCA_SCHEDULER_MOVE_H

#include "orca-scheduler/sched_state.h"

/* Why the instance is replaced, a literal; NULL: it is not to move, or its new node is lost. */
const char *move_replaces(const struct sched_state *state, const struct sched_instance *instance);

/* The only node on which the service may get a new instance; borrowed. NULL: any, because a move never delays a failover or a rollout. */
const char *move_target(const struct sched_state *state, const struct sched_service *service);

#endif
