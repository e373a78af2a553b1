#include "common/spec/job_outcome.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/spec.h"

enum job_outcome job_outcome(const Model__Job *job, const Model__ServiceSpec *spec, const Model__JobState *state, const Model__JobRun *newest) {
  if (!state || state->created_ms != job->created_ms || !spec || spec_awaits_build(spec))
    return JOB_OUTCOME_OPEN;
  if (job_completed_revision(job, state) == job->revision)
    return JOB_OUTCOME_SUCCEEDED;
  if (state->handled < job->requested)
    return JOB_OUTCOME_OPEN;
  if (spec->inherited && state->succeeded_revision > job->revision) /* it was rolled back with its parent, and a later revision has done its work */
    return JOB_OUTCOME_SUCCEEDED;
  if (!newest || newest->revision != job->revision)
    return JOB_OUTCOME_FAILED;
  if (newest->state == MODEL__RUN_STATE__RUN_PENDING || newest->state == MODEL__RUN_STATE__RUN_RUNNING)
    return JOB_OUTCOME_OPEN;
  return newest->state == MODEL__RUN_STATE__RUN_SUCCEEDED ? JOB_OUTCOME_SUCCEEDED : JOB_OUTCOME_FAILED;
}

const char *job_outcome_reason(const Model__Job *job, const Model__JobRun *newest) {
  return newest && newest->revision == job->revision ? PB_STR(newest->reason) : "it was stopped before it ran";
}

int job_reason_cause_length(const char *reason) {
  const char *advice = strstr(reason, ": " JOB_MAY_HAVE_COMPLETED);
  return (int)(advice ? (size_t)(advice - reason) : strlen(reason));
}

/* Docker does not restart the migration of a Compose project either: a second attempt may skip its half-finished work. */
bool job_is_rescheduled(const Model__ServiceSpec *spec) {
  return spec->job && PB_GET(spec->job, reschedule, !spec->compose || *PB_STR(spec->job->schedule));
}
