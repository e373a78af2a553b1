#include "orca-scheduler/dependencies.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/job_outcome.h"
#include "common/spec/rollout/new_volume.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-scheduler/checkpoint_wait.h"
#include "orca-scheduler/job_core.h"
#include "common/spec/rollout/current.h"
#include "orca-scheduler/parent_rollout.h"

#define CHAIN_MAX 64u           /* indirect dependencies that are examined; stored records may have a cycle */
#define UNPROBED_START_MS 30000 /* how long a service without a probe may still be starting once it counts as ready */

static const Model__Job *job_of(const struct sched_service *service) {
  return service && service->job ? service->job->record : NULL;
}

static const Model__JobState *job_state_of(const struct sched_service *service) {
  const Model__Job *job = job_of(service);
  return job && service->job->state && service->job->state->created_ms == job->created_ms ? service->job->state : NULL;
}

static const Model__Rollout *rollout_of(const struct sched_service *service) {
  return service->rollout_is_old ? NULL : service->rollout;
}

bool dependencies_is_rolling_out(const struct sched_service *service) {
  const Model__Rollout *rollout = rollout_of(service);
  return !service->record->stopped && (!rollout_is_current(rollout, service->record) || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING);
}

/* The target of a rollback has been complete, too. */
static bool has_been_complete(const struct sched_service *service, const struct sched_revision *revision) {
  if (!service->record)
    return job_state_of(service) && job_completed_revision(job_of(service), job_state_of(service)) == revision->number;
  return (rollout_of(service) && service->rollout->stable_revision == revision->number) || service->record->promoted_revision == revision->number;
}

static bool is_replica(const struct sched_instance *instance) {
  return instance->record && !instance->record->job && !instance->record->loading && instance->record->desired == MODEL__DESIRED__DESIRED_RUN;
}

/* ---- a service ---- */

static bool is_about_to_stop(const struct sched_instance *instance) {
  const Model__Service *record = instance->service->record;
  const struct sched_revision *target = sched_service_revision(instance->service, record->revision);
  return target && rollout_replaces_in_place(&target->policy) && dependencies_is_rolling_out(instance->service) &&
         (instance->record->revision != record->revision || instance->record->generation != record->generation);
}

/* All instances are needed only to order rollouts. Otherwise, the loss of one database member would keep every client from being replaced. */
static uint32_t needed_instances(const struct sched_service *service, bool client_was_complete) {
  bool is_established = rollout_of(service) && service->rollout->stable_revision;
  if (is_established && (client_was_complete || !dependencies_is_rolling_out(service)))
    return 1;
  return needs_count(service->record);
}

/* An exited server is recorded as completed if an earlier release saw its exit, or if its dependents were deployed later. */
static bool has_done_its_work(const struct sched_state *state, const struct sched_instance *instance) {
  return sched_instance_has_completed(state, instance) && !sched_instance_is_server(state, instance);
}

/* only_new: instances that a rollout is about to stop do not count. A job's run would not survive the gap, and a client's new revision must not
 * overtake a rollout that still waits to stop them. */
static bool is_ready(const struct sched_state *state, const struct sched_service *service, uint32_t needed, bool only_new) {
  uint32_t ready = 0;
  for (size_t i = 0; i < service->instance_count; i++) {
    const struct sched_instance *instance = service->instances[i];
    const Model__InstanceStatus *status = sched_instance_status(instance);
    ready += is_replica(instance) && ((status && status->ready) || has_done_its_work(state, instance)) && !(only_new && is_about_to_stop(instance));
  }
  return ready >= (needed ? needed : 1);
}

static bool has_started(const struct sched_service *service) {
  if (!service->record)
    return job_state_of(service) && job_state_of(service)->has_started;
  if ((rollout_of(service) && service->rollout->stable_revision) || !PB_GET(service->record, replicas, 1))
    return true;
  for (size_t i = 0; i < service->instance_count; i++) {
    const struct sched_instance *instance = service->instances[i];
    const Model__InstanceStatus *status = sched_instance_status(instance);
    if (is_replica(instance) && !instance->orphan && status && (status->phase == MODEL__PHASE__PHASE_RUNNING || status->ended_ms))
      return true;
  }
  return false;
}

static enum dependency_state prospect_of_service(const struct sched_service *service) {
  if (rollout_of(service) && service->rollout->held)
    return DEPENDENCY_HELD;
  return dependencies_is_rolling_out(service) ? DEPENDENCY_COMING : DEPENDENCY_STALLED;
}

/* ---- a job ---- */

static const Model__JobRun *newest_run(const struct sched_service *service) {
  return service->job->run_count ? service->job->runs[service->job->run_count - 1] : NULL;
}

static enum job_outcome outcome_of(const struct sched_service *service) {
  const struct sched_revision *revision = sched_service_revision(service, job_of(service)->revision);
  return job_outcome(job_of(service), revision ? revision->spec : NULL, service->job->state, newest_run(service));
}

/* That of the oldest run which has not ended: later ones wait for it. NULL: there is none at present. */
static const struct sched_instance *active_instance(const struct sched_service *service) {
  for (size_t i = 0; i < service->job->run_count; i++) {
    const Model__JobRun *run = service->job->runs[i];
    if (job_run_is_over(run->state))
      continue;
    const struct sched_instance *instance = sched_service_instance(service, run->instance);
    return instance && instance->record ? instance : NULL;
  }
  return NULL;
}

/* ---- indirect dependencies ---- */

struct chain {
  const struct sched_service *list[CHAIN_MAX];
  size_t count;
  bool includes_services;
};

/* by_start: `starts_after` does not wait for a job's result. */
static void add_to_chain(struct chain *chain, const char *project, const struct sched_service *other, bool by_start) {
  const struct sched_revision *revision = other && strcmp(other->project, project) == 0 ? sched_service_deployed(other) : NULL;
  if (!revision || chain->count == CHAIN_MAX)
    return;

  const Model__JobRules *job = revision->spec->job;
  bool belongs = job ? !by_start && !*PB_STR(job->schedule) : chain->includes_services;
  for (size_t i = 0; belongs && i < chain->count; i++)
    belongs = chain->list[i] != other;
  if (belongs)
    chain->list[chain->count++] = other;
}

/* Adds what the chain's entries depend on within their project, directly or through one another. */
static void complete_chain(struct chain *chain, const struct sched_state *state) {
  for (size_t i = 0; i < chain->count; i++) {
    const char *project = chain->list[i]->project;
    const Model__ServiceSpec *spec = sched_service_deployed(chain->list[i])->spec;

    for (size_t n = 0; spec_dependency(spec, n); n++)
      add_to_chain(chain, project, sched_state_referenced(state, project, spec_dependency(spec, n)), n >= spec->n_depends_on);
  }
}

/* ---- one name of a spec ---- */

/* A plan knows only the revisions of jobs, and assumes that they succeed. */
static bool is_simulated_job(const struct sched_state *state, const struct sched_service *other) {
  return state->simulated && other && !other->record && other->revision_count && other->revisions[other->revision_count - 1]->spec->job;
}

/* A deploy that runs an init job again also restarts the Compose services that depend on it, under their present revision. */
static bool awaits_rerun(const struct sched_service *service, const struct sched_revision *revision, const struct sched_service *other) {
  if (!revision->spec->compose || !service->record || service->record->revision != revision->number || !job_of(other))
    return false;
  return dependencies_is_rolling_out(service) && outcome_of(other) == JOB_OUTCOME_OPEN;
}

/* Returns the spec of the newest revision that existed at `ms`, or NULL if that revision has been pruned. */
static const Model__ServiceSpec *spec_at(const struct sched_service *service, int64_t ms) {
  const Model__ServiceSpec *spec = NULL;
  for (size_t i = 0; i < service->revision_count; i++)
    if (service->revisions[i]->record->created_ms <= ms)
      spec = service->revisions[i]->spec;
  return spec;
}

struct volume_query {
  bool (*is_new)(const Model__VolumeRecord *volume, int64_t since_ms); /* decides if the mounts of that time are unknown */
  int64_t since_ms;
};

/* revision may be NULL. */
static bool has_new_volume(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                           struct volume_query query) {
  const Model__ServiceSpec *earlier = spec_at(service, query.since_ms);

  for (size_t i = 0; revision && i < revision->spec->n_volumes; i++) {
    const Model__Volume *mount = revision->spec->volumes[i];
    const struct sched_volume *volume = sched_volumes_find(&state->volumes, service->project, mount->source);
    if (!volume)
      continue;

    if (!earlier && query.is_new(volume->itself, query.since_ms))
      return true;
    if (earlier && volume_is_new_since(volume->itself, query.since_ms) && volume_was_mounted(earlier, mount))
      return true;
  }
  return false;
}

/* Returns whether the job, in that revision, or a service that it depends on has a new volume. */
static bool prepares_new_volume(const struct sched_state *state, const struct sched_service *job, const struct sched_revision *revision,
                                struct volume_query query) {
  if (has_new_volume(state, job, revision, query))
    return true;

  for (size_t n = 0; spec_dependency(revision->spec, n); n++) {
    const struct sched_service *other = sched_state_referenced(state, job->project, spec_dependency(revision->spec, n));
    if (other && other->record && has_new_volume(state, other, sched_service_deployed(other), query))
      return true;
  }
  return false;
}

/* Returns whether the job is a Compose init job whose last success prepared data that is gone, and whose rerun has not succeeded. */
static bool has_lost_its_work(const struct sched_state *state, const struct sched_service *job) {
  const Model__JobState *past = job_state_of(job);
  if (!past || !past->succeeded_revision || outcome_of(job) == JOB_OUTCOME_SUCCEEDED)
    return false;

  const struct sched_revision *current = sched_service_revision(job, job_of(job)->revision);
  if (!current || !current->spec->compose || *PB_STR(current->spec->job->schedule))
    return false;

  /* A volume that only the failed revision mounts has never held that work. */
  const struct sched_revision *succeeded = sched_service_revision(job, past->succeeded_revision);
  if (prepares_new_volume(state, job, succeeded ? succeeded : current, (struct volume_query){volume_is_new_since, past->last_success_ms}))
    return true;

  const struct volume_query emptied = {volume_is_emptied_since, past->last_success_ms};
  struct chain chain = {.list = {job}, .count = 1};
  complete_chain(&chain, state);
  for (size_t i = 1; i < chain.count; i++)
    if (prepares_new_volume(state, chain.list[i], sched_service_deployed(chain.list[i]), emptied))
      return true;
  return false;
}

struct dependency {
  const struct sched_service *other; /* NULL: it does not exist */
  const char *name;
  bool by_start; /* `starts_after` */
  bool is_indirect;
};

static bool is_met(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                   struct dependency dependency) {
  const struct sched_service *other = dependency.other;
  bool was_complete = has_been_complete(service, revision), by_start = dependency.by_start;
  if (!by_start && !dependency.is_indirect && awaits_rerun(service, revision, other))
    return false;
  if (!by_start && has_lost_its_work(state, other))
    return false;
  if (is_simulated_job(state, other) || (was_complete && (by_start || job_of(other))) || MUTANT(START_OUT_OF_ORDER))
    return true;
  if (!other || (!other->record && !job_of(other))) /* a rollback does not restore what its deploy has pruned */
    return was_complete;
  if (by_start)
    return has_started(other);
  if (!other->record)
    return outcome_of(other) == JOB_OUTCOME_SUCCEEDED;
  return is_ready(state, other, needed_instances(other, was_complete), revision->spec->job || !was_complete);
}

/* Returns whether the n-th dependency, as for spec_dependency(), makes the revision wait. *ret is that dependency, or a job behind it: new code
 * must not overtake its migration because an unchanged job or an old instance stands between them. Only Compose services wait through services. */
static bool find_unmet(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision, size_t n,
                       struct dependency *ret) {
  const char *name = spec_dependency(revision->spec, n);
  *ret = (struct dependency){sched_state_referenced(state, service->project, name), name, n >= revision->spec->n_depends_on, false};
  if (!is_met(state, service, revision, *ret))
    return true;

  bool is_scheduled = revision->spec->job && *PB_STR(revision->spec->job->schedule); /* it has no old revision that could keep running */
  struct chain chain = {.includes_services = revision->spec->compose && !is_scheduled};
  add_to_chain(&chain, service->project, ret->other, ret->by_start);
  complete_chain(&chain, state);

  for (size_t i = 1; i < chain.count; i++) {
    *ret = (struct dependency){.other = chain.list[i], .name = chain.list[i]->name, .is_indirect = true};
    if (ret->other != service && job_of(ret->other) && !is_met(state, service, revision, *ret))
      return true;
  }
  return false;
}

/* The first that the revision waits for; NULL: none, or one that does not exist. */
static const struct sched_service *first_awaited(const struct sched_state *state, const struct sched_service *service,
                                                 const struct sched_revision *revision) {
  struct dependency unmet;
  for (size_t n = 0; spec_dependency(revision->spec, n); n++)
    if (find_unmet(state, service, revision, n, &unmet))
      return unmet.other;
  return NULL;
}

const struct sched_service *dependencies_root(const struct sched_state *state, const struct sched_service *service,
                                              const struct sched_revision *revision) {
  const struct sched_service *root = NULL;
  for (unsigned depth = 0; revision && depth < CHAIN_MAX && (service = first_awaited(state, service, revision)); depth++) {
    root = service;
    revision = root->record ? sched_service_revision(root, root->record->revision) : NULL;
  }
  return root;
}

/* A run without a node has no time limit of its own: what it waits for decides. */
static enum dependency_state prospect_of(const struct sched_state *state, const struct sched_service *other) {
  for (unsigned depth = 0; other && (other->record || job_of(other)) && depth < CHAIN_MAX; depth++) {
    if (other->record)
      return prospect_of_service(other);
    const struct sched_revision *revision = sched_service_revision(other, job_of(other)->revision);
    const struct sched_instance *instance = active_instance(other);
    if ((revision && spec_awaits_build(revision->spec)) || (instance && sched_instance_is_held(instance)))
      return DEPENDENCY_HELD;
    if (outcome_of(other) == JOB_OUTCOME_FAILED)
      return depth ? DEPENDENCY_COMING : DEPENDENCY_FAILED; /* the job before it in the chain fails in its next step */
    if (!instance || *PB_STR(instance->record->node))
      return DEPENDENCY_COMING;
    revision = sched_instance_revision(instance);
    other = revision ? first_awaited(state, other, revision) : NULL;
  }
  return DEPENDENCY_STALLED;
}

void dependencies_check(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                        struct dependency_wait *ret) {
  if (checkpoint_wait_blocks(state, service, revision, ret))
    return;

  ret->state = DEPENDENCY_MET;
  ret->for_job = false;
  ret->why[0] = 0;
  if (!has_been_complete(service, revision)) {
    ret->state = parent_rollout_check(state, service, revision, ret->why);
    ret->for_job = ret->state != DEPENDENCY_MET;
  }

  for (size_t n = 0; spec_dependency(revision->spec, n) && ret->state != DEPENDENCY_FAILED; n++) {
    struct dependency unmet;
    if (!find_unmet(state, service, revision, n, &unmet))
      continue;

    const struct sched_service *other = unmet.other;
    const char *name = unmet.name;
    enum dependency_state prospect = prospect_of(state, other);
    bool exists = other && (other->record || job_of(other)), by_start = unmet.by_start;
    if (prospect == DEPENDENCY_FAILED && by_start && *PB_STR(sched_service_revision(other, job_of(other)->revision)->spec->job->schedule))
      prospect = DEPENDENCY_STALLED;                                                    /* its next tick may start it */
    if (prospect == DEPENDENCY_FAILED && strcmp(other->project, service->project) != 0) /* whoever reads this may have no access to it */
      snprintf(ret->why, sizeof ret->why, "job %.130s failed", name);
    else if (prospect == DEPENDENCY_FAILED)
      text_format_elided(ret->why, sizeof ret->why, "job %.100s failed: %s", name, job_outcome_reason(job_of(other), newest_run(other)));
    else if (!*ret->why)
      snprintf(ret->why, sizeof ret->why, "waiting for %.130s%s", name, !exists ? ": service not found" : by_start ? " to start" : "");
    ret->for_job |= job_of(other) && !by_start;
    ret->state = prospect > ret->state ? prospect : ret->state;
  }
}

/* ---- crashes while others start ---- */

static bool may_still_be_starting(const struct sched_instance *instance, int64_t now_ms) {
  const Model__InstanceStatus *status = sched_instance_status(instance);
  const struct sched_revision *revision = instance->counted_as;
  if (!revision || instance->record->desired != MODEL__DESIRED__DESIRED_RUN ||
      (status && (status->phase == MODEL__PHASE__PHASE_EXITED || status->restarts >= ROLLOUT_CRASHES)))
    return false;
  if (revision->spec->job)
    return !*PB_STR(revision->spec->job->schedule);
  if (!instance->first_ready_ms)
    return instance->service->record && dependencies_is_rolling_out(instance->service);
  return !revision->spec->readiness && !revision->spec->startup && now_ms - instance->first_ready_ms < UNPROBED_START_MS;
}

bool dependencies_excuse_crashes(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                                 int64_t now_ms) {
  const Model__ServiceSpec *spec = revision->spec;
  bool relies = spec->n_starts_after || spec->has_wait_for_ports_ms || spec_restart(spec) == MODEL__RESTART_POLICY__RESTART_ON_FAILURE;
  for (size_t i = 0; i < state->count; i++) {
    const struct sched_service *other = state->list[i];
    for (size_t k = 0; other != service && k < other->instance_count && strcmp(other->project, service->project) == 0; k++)
      if (may_still_be_starting(other->instances[k], now_ms) && (relies || other->instances[k]->counted_as->spec->has_wait_for_ports_ms))
        return true;
  }
  return false;
}
