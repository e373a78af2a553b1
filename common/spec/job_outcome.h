/* Whether a job that runs once has done its work: what `depends_on` waits for. Threads: pure. */
#ifndef ORCA_COMMON_SPEC_JOB_OUTCOME_H
#define ORCA_COMMON_SPEC_JOB_OUTCOME_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define JOB_MAY_HAVE_COMPLETED "the run may have completed, so check its effects before you run it again"

enum job_outcome {
  JOB_OUTCOME_OPEN,      /* a run is still to come, or to end */
  JOB_OUTCOME_SUCCEEDED, /* a run of its current revision has, whatever later ones did */
  JOB_OUTCOME_FAILED,    /* none has, and none follows by itself */
};

/* spec: of its current revision. newest: the run with the highest number. All but `job` may be NULL. */
enum job_outcome job_outcome(const Model__Job *job, const Model__ServiceSpec *spec, const Model__JobState *state, const Model__JobRun *newest);
/* Why it has failed: "exit code 1". Borrowed from the run. */
const char *job_outcome_reason(const Model__Job *job, const Model__JobRun *newest);
/* Returns the length of a run's reason without the advice to check the effects of a lost run. */
int job_reason_cause_length(const char *reason);

/* Returns whether an interrupted run of the job is repeated: its `reschedule` key, or the default. */
bool job_is_rescheduled(const Model__ServiceSpec *spec);

#endif
