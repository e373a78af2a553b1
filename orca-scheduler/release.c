#include "orca-scheduler/release.h"

#include "common/bus/pb.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/spec.h"
#include "orca-scheduler/job_core.h"
#include "orca-scheduler/reroute.h"

/* Runs of a deleted service of this name don't count. */
static bool has_own_runs(const struct sched_service *service) {
  return service->job && service->job->state && PB_GET(service->job->state, created_ms, 0) == PB_GET(service->record, created_ms, 0);
}

static bool is_placed(const struct sched_service *service, const Model__JobRun *run) {
  const struct sched_instance *instance = sched_service_instance(service, PB_GET(run, instance, 0));
  return instance && instance->record && *PB_STR(instance->record->node);
}

bool release_is_given_up(const struct sched_service *service) {
  const Model__Rollout *rollout = service->rollout_is_old ? NULL : service->rollout;
  Model__RolloutState state = rollout ? PB_GET(rollout, state, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE) : MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
  return rollout && PB_GET(rollout, revision, 0) == PB_GET(service->record, revision, 0) &&
         PB_GET(rollout, generation, 0) == PB_GET(service->record, generation, 0) && state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE &&
         state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
}

/* Adds what the newest run waits for: release commands never run side by side. */
static void add_earlier_runs(const struct sched_service *service, struct release_status *ret) {
  for (size_t i = 0; i < service->job->run_count; i++) {
    const Model__JobRun *run = service->job->runs[i];
    int64_t ended_ms = PB_GET(run, ended_ms, 0);
    if (!job_run_is_over(PB_GET(run, state, MODEL__RUN_STATE__RUN_PENDING)))
      ret->placed |= is_placed(service, run);
    else if (ended_ms > ret->since_ms)
      ret->since_ms = ended_ms;
  }
}

struct release_status release_status(const struct sched_service *service) {
  struct release_status ret = {.state = ROLLOUT_RELEASE_DONE};
  const Model__Service *record = service->record;
  uint64_t number = record ? PB_GET(record, revision, 0) : 0;
  const struct sched_revision *revision = sched_service_revision(service, number);
  bool was_complete = service->rollout && !service->rollout_is_old && PB_GET(service->rollout, stable_revision, 0) == number;
  if (!record || !revision || revision->gone || !revision->release || spec_awaits_build(revision->spec) || was_complete || reroute_applies(service) ||
      PB_GET(record, stopped, false))
    return ret;
  bool given_up = release_is_given_up(service), found = false;
  ret = (struct release_status){.state = given_up ? ROLLOUT_RELEASE_FAILED : ROLLOUT_RELEASE_RUNNING, .due = !given_up};
  for (size_t i = has_own_runs(service) ? service->job->run_count : 0; i-- > 0;) {
    const Model__JobRun *run = service->job->runs[i];
    Model__RunState state = PB_GET(run, state, MODEL__RUN_STATE__RUN_PENDING);
    bool ran_before_reroute = run->revision == revision->record->containers_of && state == MODEL__RUN_STATE__RUN_SUCCEEDED;
    if ((PB_GET(run, revision, 0) != number && !ran_before_reroute) || PB_GET(run, number, 0) < PB_GET(service->job->state, first_number, 0))
      continue;
    if (data_restore_discarded(record->restored, number) && run->generation < record->restored->attempt)
      continue;
    if (state == MODEL__RUN_STATE__RUN_SUCCEEDED)
      return (struct release_status){.state = ROLLOUT_RELEASE_DONE};
    bool ended = job_run_is_over(state), failed = state == MODEL__RUN_STATE__RUN_FAILED || state == MODEL__RUN_STATE__RUN_TIMED_OUT;
    bool is_starting = state == MODEL__RUN_STATE__RUN_PENDING && is_placed(service, run);
    if (!found && (!ended || (failed && PB_GET(run, generation, 0) == PB_GET(record, generation, 0)))) {
      found = true;
      ret = (struct release_status){.state = ended ? ROLLOUT_RELEASE_FAILED : ROLLOUT_RELEASE_RUNNING,
                                    .reason = is_starting ? NULL : PB_STR(run->reason)};
    }
  }
  if (ret.state == ROLLOUT_RELEASE_RUNNING && has_own_runs(service))
    add_earlier_runs(service, &ret);
  return ret;
}
