/* Whether an instance has to wait for the services and jobs that its revision names.
 *
 *   key            of a service                              of a job
 *   depends_on     all its instances are ready or completed  a run of its current revision has succeeded
 *   starts_after   one of its containers was started         likewise
 *
 * A revision also waits for the jobs that such a job depends on, and a Compose revision for those of such a service.
 *
 * A revision that has been complete once waits only for the services of depends_on: a restart or a move does not repeat the rest. It does wait
 * for a Compose job that must prepare a new or reset volume. Threads: none. */
#ifndef ORCA_SCHEDULER_DEPENDENCIES_H
#define ORCA_SCHEDULER_DEPENDENCIES_H

#include "orca-scheduler/sched_state.h"

enum dependency_state { /* of several, the last in this list counts */
                        DEPENDENCY_MET,
                        DEPENDENCY_STALLED, /* nothing says that it will be met: deploy.timeout runs */
                        DEPENDENCY_COMING,  /* it is being rolled out, or runs, within time limits of its own */
                        DEPENDENCY_HELD,    /* it waits for a secret, a volume or a build */
                        DEPENDENCY_FAILED,  /* a job has failed */
};

struct dependency_wait {
  enum dependency_state state;
  bool for_job;           /* a job of depends_on has not succeeded yet, or the parent has not rolled out: the stable revision keeps running */
  char why[ROLLOUT_TEXT]; /* "waiting for db" */
};

void dependencies_check(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                        struct dependency_wait *ret);

/* Returns the last service in the chain of unmet dependencies, or NULL if the revision waits for no existing service. */
const struct sched_service *dependencies_root(const struct sched_state *state, const struct sched_service *service,
                                              const struct sched_revision *revision);

/* Whether the service, which must have a record, has a rollout that is progressing or has not started yet. */
bool dependencies_is_rolling_out(const struct sched_service *service);

/* Whether crashes of the revision may be due to another service of its project that is still starting. Only for services that are written to rely on
 * their restarts for that, as those of Compose files are. */
bool dependencies_excuse_crashes(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                                 int64_t now_ms);

#endif
