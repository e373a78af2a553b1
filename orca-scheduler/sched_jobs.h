/* Jobs, and the release commands of services, in the scheduler's state: converts between the store's records and job_core.h, and runs a job's step.
 * Threads: none. */
#ifndef ORCA_SCHEDULER_SCHED_JOBS_H
#define ORCA_SCHEDULER_SCHED_JOBS_H

#include "orca-scheduler/sched_run.h"
#include "orca-scheduler/sched_state.h"

/* Returns whether the job's next step is due. */
bool sched_jobs_due(const struct sched_service *service, int64_t now, int64_t wall);
/* Returns the value of `now` at which the next step is due. With a schedule it is at most a minute away, because the wall clock may be set. */
int64_t sched_jobs_next(const struct sched_service *service, int64_t now, int64_t wall);
/* Returns the first instance number that no run of this name has had. */
uint64_t sched_jobs_next_instance(const struct sched_service *service);
void sched_jobs_step(struct run *run, struct sched_service *service);

#endif
