/* Assigns the N of the DNS names shop-web-N to the instances of a Compose service.
 *
 * The numbers range from 1 to `replicas`. An instance keeps its number until it is terminated or the service is scaled below that number.
 * A replacement has no number while its predecessor serves. Threads: none. */
#ifndef ORCA_SCHEDULER_REPLICA_NUMBERS_H
#define ORCA_SCHEDULER_REPLICA_NUMBERS_H

#include "orca-scheduler/sched_run.h"

/* Call it after the service's other changes. Returns false if the transaction became full first. */
bool replica_numbers_assign(struct run *run, struct sched_service *service);

#endif
