#include "orca-scheduler/checkpoint_wait.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/postgres_version.h"
#include "common/text_elide.h"

static const Model__Rollout *rollout_of(const struct sched_service *service) {
  return service->rollout_is_old ? NULL : service->rollout;
}

static const Model__Revision *revision_of(const struct sched_service *service, uint64_t number) {
  const struct sched_revision *revision = sched_service_revision(service, number);
  return revision && !revision->gone ? revision->record : NULL;
}

static uint64_t stable_number(const struct sched_service *service) {
  return rollout_of(service) ? service->rollout->stable_revision : 0;
}

static enum checkpoint_gate own_gate(const struct sched_service *service) {
  const Model__Job *job = service->job ? service->job->record : NULL;
  if (job)
    return checkpoint_gate_of_job(job, service->job->state, revision_of(service, job->revision));
  if (!service->record)
    return CHECKPOINT_GATE_OPEN;

  return checkpoint_gate_of_service(service->record, rollout_of(service), revision_of(service, service->record->revision),
                                    revision_of(service, stable_number(service)));
}

/* Returns the project's next service that takes checkpoints, or NULL. */
static const struct sched_service *next_owner(const struct sched_state *state, const char *project, size_t *at) {
  while (!state->simulated && *at < state->checkpointed_count) {
    const struct sched_service *other = state->checkpointed[(*at)++];
    const Model__Revision *wanted = other->record && strcmp(other->project, project) == 0 ? revision_of(other, other->record->revision) : NULL;
    if (wanted && spec_takes_checkpoints(wanted->spec))
      return other;
  }
  return NULL;
}

enum checkpoint_gate checkpoint_wait_gate(const struct sched_state *state, const struct sched_service *service) {
  size_t at = 0;
  enum checkpoint_gate gate = state->simulated ? CHECKPOINT_GATE_OPEN : own_gate(service);
  return gate == CHECKPOINT_GATE_WAITS && !next_owner(state, service->project, &at) ? CHECKPOINT_GATE_OPEN : gate;
}

static bool has_waiting_owner(const struct sched_state *state, const char *project) {
  size_t at = 0;
  for (const struct sched_service *owner; (owner = next_owner(state, project, &at));)
    if (own_gate(owner) == CHECKPOINT_GATE_WAITS)
      return true;
  return false;
}

static bool runs_revision(const struct sched_service *service, uint64_t number) {
  for (size_t i = 0; i < service->instance_count; i++) {
    const Model__Instance *instance = service->instances[i]->record;
    if (instance && !instance->job && instance->revision == number && instance->desired == MODEL__DESIRED__DESIRED_RUN && *PB_STR(instance->node))
      return true;
  }
  return false;
}

bool checkpoint_wait_keeps_target(const struct sched_state *state, const struct sched_service *service) {
  const Model__Rollout *rollout = rollout_of(service);
  if (!service->record || !rollout)
    return false;

  /* The same deploy can restart a database with a new password. */
  if (rollout->revision == rollout->stable_revision) {
    bool restarts = service->record->revision == rollout->revision && service->record->generation != rollout->generation;
    return restarts && has_waiting_owner(state, service->project);
  }

  return checkpoint_wait_gate(state, service) != CHECKPOINT_GATE_OPEN && runs_revision(service, rollout->revision);
}

bool checkpoint_wait_keeps_idle(const struct sched_state *state, const struct sched_service *service) {
  const Model__Revision *stable = revision_of(service, stable_number(service));
  if (!stable || !stable->spec || checkpoint_wait_gate(state, service) != CHECKPOINT_GATE_WAITS)
    return false;

  for (size_t i = 0; i < service->instance_count; i++) {
    const Model__Instance *instance = service->instances[i]->record;
    if (instance && !instance->job && instance->desired == MODEL__DESIRED__DESIRED_RUN)
      return false;
  }

  /* The snapshot of a replicated database needs a primary. */
  return !postgres_has_members(stable->spec) || postgres_majors_differ(stable->spec, revision_of(service, service->record->revision)->spec);
}

static bool is_scheduled(const Model__Revision *revision) {
  return revision && revision->spec && revision->spec->job && *PB_STR(revision->spec->job->schedule);
}

static uint64_t scheduled_number(const struct sched_service *service) {
  const Model__JobState *state = service->job->state;
  bool is_own = state && state->created_ms == service->job->record->created_ms;
  return is_own && is_scheduled(revision_of(service, state->revision)) ? state->revision : 0;
}

/* A checkpoint records the scheduled revision, so a stopped job must not advance to one that has yet to pass the gate. */
static bool waits_when_started(const struct sched_state *state, const struct sched_service *job, uint64_t wanted) {
  Model__Job record = *job->job->record; /* shares its parts */
  uint64_t scheduled = scheduled_number(job);
  if (!record.suspended || !scheduled || scheduled >= wanted || !next_owner(state, job->project, &(size_t){0}))
    return false;

  record.suspended = false;
  return checkpoint_gate_of_job(&record, job->job->state, revision_of(job, record.revision)) != CHECKPOINT_GATE_OPEN;
}

uint64_t checkpoint_wait_job_revision(const struct sched_state *state, const struct sched_service *job, uint64_t wanted) {
  if (!is_scheduled(revision_of(job, wanted)))
    return wanted;

  bool waits = checkpoint_wait_gate(state, job) != CHECKPOINT_GATE_OPEN || waits_when_started(state, job, wanted);
  return waits ? scheduled_number(job) : wanted;
}

static bool was_running(const struct sched_state *state, const struct sched_service *service, uint64_t number) {
  if (!service->record)
    return number == scheduled_number(service);
  return number <= stable_number(service) || (checkpoint_wait_keeps_target(state, service) && number == service->rollout->revision);
}

bool checkpoint_wait_blocks(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                            struct dependency_wait *ret) {
  enum checkpoint_gate gate = checkpoint_wait_gate(state, service);
  if (gate == CHECKPOINT_GATE_OPEN || was_running(state, service, revision->number))
    return false;

  const char *error = service->record ? checkpoint_service_error(service->record) : checkpoint_job_error(service->job->record);
  ret->state = error ? DEPENDENCY_FAILED : DEPENDENCY_COMING;
  ret->for_job = true;
  text_format_elided(ret->why, sizeof ret->why, "%s", error ? error : CHECKPOINT_WAIT_PHASE);
  return true;
}
