/* Moves running instances to a revision that changes only routing. Threads: the loop's. */
#ifndef ORCA_SCHEDULER_REROUTE_H
#define ORCA_SCHEDULER_REROUTE_H

#include "orca-scheduler/sched_run.h"

/* Returns whether the desired revision can use the stable revision's instances. It then needs no canary and no release command. */
bool reroute_applies(const struct sched_service *service);
/* Returns false if the transaction became full. */
bool reroute_instances(struct run *run, struct sched_service *service);

#endif
