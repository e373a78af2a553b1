#include "common/spec/rollout/checkpoint_gate.h"

#include "common/spec/rollout/current.h"
#include "common/spec/rollout/routing_change.h"
#include "common/spec/spec.h"

bool spec_takes_checkpoints(const Model__ServiceSpec *spec) {
  return spec && spec->deploy && spec->deploy->checkpoint;
}

static bool applies(const Model__CheckpointVerdict *verdict, uint64_t revision, uint64_t attempt) {
  return verdict && verdict->revision == revision && verdict->attempt == attempt;
}

const char *checkpoint_service_error(const Model__Service *service) {
  return applies(service->checkpoint, service->revision, service->generation) ? service->checkpoint->error : NULL;
}

const char *checkpoint_job_error(const Model__Job *job) {
  return applies(job->checkpoint, job->revision, job->requested) ? job->checkpoint->error : NULL;
}

/* A finished build creates another revision. */
static bool can_start(const Model__Revision *revision) {
  return revision && revision->spec && !spec_awaits_build(revision->spec);
}

enum checkpoint_gate checkpoint_gate_of_service(const Model__Service *service, const Model__Rollout *rollout, const Model__Revision *wanted,
                                                const Model__Revision *stable) {
  if (service->stopped || !can_start(wanted))
    return CHECKPOINT_GATE_OPEN;
  if (stable && (wanted->number <= stable->number || revision_of_containers(wanted) == revision_of_containers(stable)))
    return CHECKPOINT_GATE_OPEN;
  if (applies(service->checkpoint, service->revision, service->generation))
    return service->checkpoint->error ? CHECKPOINT_GATE_FAILED : CHECKPOINT_GATE_OPEN;

  bool has_ended = rollout_is_current(rollout, service) && rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
  return has_ended ? CHECKPOINT_GATE_OPEN : CHECKPOINT_GATE_WAITS;
}

enum checkpoint_gate checkpoint_gate_of_job(const Model__Job *job, const Model__JobState *state, const Model__Revision *wanted) {
  if (job->task || job->suspended || !can_start(wanted) || job->revision <= job_completed_revision(job, state))
    return CHECKPOINT_GATE_OPEN;
  if (applies(job->checkpoint, job->revision, job->requested))
    return job->checkpoint->error ? CHECKPOINT_GATE_FAILED : CHECKPOINT_GATE_OPEN;
  return CHECKPOINT_GATE_WAITS;
}

bool data_restore_is_due(const Model__Service *service, const Model__Rollout *rollout) {
  return service->restored && (!rollout || rollout->restored != service->restored->number);
}

bool data_restore_discarded(const Model__DataRestore *restore, uint64_t revision) {
  return restore && revision > restore->revision && revision <= restore->last_revision;
}

uint64_t job_completed_revision(const Model__Job *job, const Model__JobState *state) {
  uint64_t succeeded = state && state->created_ms == job->created_ms ? state->succeeded_revision : 0;
  return job->restored && succeeded <= job->restored->last_revision ? job->restored->revision : succeeded;
}
