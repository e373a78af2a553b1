#include "orca-scheduler/parent_rollout.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/current.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"
#include "orca-scheduler/release.h"

static const struct sched_service *parent_of(const struct sched_state *state, const struct sched_service *child, const Model__ServiceSpec *spec) {
  const struct sched_service *parent = spec_inherits(spec) ? sched_state_referenced(state, child->project, spec->inherit) : NULL;
  return parent && parent->record ? parent : NULL;
}

static const Model__Rollout *rollout_of(const struct sched_service *service) {
  return service->rollout_is_old ? NULL : service->rollout;
}

static bool follows(const Model__ServiceSpec *child, const struct sched_service *parent, uint64_t number) {
  const struct sched_revision *revision = sched_service_revision(parent, number);
  return revision && spec_follows(child, revision->record);
}

static bool follows_stable(const Model__ServiceSpec *child, const struct sched_service *parent) {
  return rollout_of(parent) && follows(child, parent, parent->rollout->stable_revision);
}

/* A run that was queued or is retried keeps its revision while the parent moves on. */
static bool follows_completed(const Model__ServiceSpec *child, const struct sched_service *parent) {
  for (size_t i = 0; rollout_of(parent) && i < parent->rollout->n_stable_history; i++)
    if (follows(child, parent, parent->rollout->stable_history[i]))
      return true;
  return false;
}

static const Model__ServiceSpec *wanted_spec(const struct sched_service *service) {
  const Model__Job *job = service->job ? service->job->record : NULL;
  if (!service->record && !job)
    return NULL;

  const struct sched_revision *revision = sched_service_revision(service, job ? job->revision : service->record->revision);
  return revision ? revision->spec : NULL;
}

struct search {
  const struct sched_state *state;
  const struct sched_service *target;
  struct sched_map visited;
};

static bool needs_target(struct search *search, const struct sched_service *service);

static bool leads_to_target(struct search *search, const struct sched_service *from, const char *reference) {
  struct sched_service *service = sched_state_referenced(search->state, from->project, reference);
  if (!service || sched_map_get(&search->visited, service->id))
    return false;

  sched_map_put(&search->visited, service->id, service);
  return service == search->target || needs_target(search, service);
}

static bool needs_target(struct search *search, const struct sched_service *service) {
  const Model__ServiceSpec *spec = wanted_spec(service);
  if (!spec)
    return false;

  for (size_t n = 0; spec_dependency(spec, n); n++)
    if (leads_to_target(search, service, spec_dependency(spec, n)))
      return true;
  return leads_to_target(search, service, PB_STR(spec->anchor)) || leads_to_target(search, service, PB_STR(spec->inherit));
}

/* A child that the parent waits for, such as a migration job, must go first. */
static bool parent_needs(const struct sched_state *state, const struct sched_service *parent, const struct sched_service *child) {
  struct search search = {.state = state, .target = child};
  bool found = needs_target(&search, parent);
  sched_map_fini(&search.visited);
  return found;
}

static bool has_started(const struct sched_service *service) {
  for (size_t i = 0; i < service->instance_count; i++) {
    const Model__InstanceStatus *status = sched_instance_status(service->instances[i]);
    if (status && status->started_ms)
      return true;
  }
  return false;
}

/* In a first deploy, there is no earlier code to stay on, and the parent may not become ready without its children. */
static bool is_first_release_done(const Model__ServiceSpec *child, const struct sched_service *parent) {
  if (parent->record->stopped || (rollout_of(parent) && parent->rollout->stable_revision))
    return false;
  if (child->inherited->image_revision && !has_started(parent)) /* the parent resolves the tag for both */
    return false;
  return release_status(parent).state == ROLLOUT_RELEASE_DONE;
}

static enum dependency_state wait_for(enum dependency_state state, const struct sched_service *parent, const char *detail, char why[ROLLOUT_TEXT]) {
  snprintf(why, ROLLOUT_TEXT, "%s %.63s%s", state == DEPENDENCY_FAILED ? "it inherits from" : "waiting for", parent->name, detail);
  return state;
}

enum dependency_state parent_rollout_check(const struct sched_state *state, const struct sched_service *child, const struct sched_revision *revision,
                                           char why[ROLLOUT_TEXT]) {
  const Model__ServiceSpec *spec = revision->spec;
  const struct sched_service *parent = parent_of(state, child, spec);
  bool is_job = !child->record;
  if (!parent || follows_stable(spec, parent) || (is_job && follows_completed(spec, parent)))
    return DEPENDENCY_MET;

  /* A run would wait forever. The API server gives a service another revision instead. */
  enum dependency_state on_failure = is_job ? DEPENDENCY_FAILED : DEPENDENCY_HELD;
  if (!follows(spec, parent, parent->record->revision))
    return wait_for(on_failure, parent, ", which now has another image or environment", why);
  if (parent_needs(state, parent, child) || is_first_release_done(spec, parent))
    return DEPENDENCY_MET;

  const Model__Rollout *rollout = rollout_is_current(rollout_of(parent), parent->record) ? parent->rollout : NULL;
  if (parent->record->stopped)
    return wait_for(DEPENDENCY_HELD, parent, ", which is stopped", why);
  if (release_is_given_up(parent))
    return wait_for(on_failure, parent, ", whose rollout has failed", why);
  if (rollout && rollout->canary_ready)
    return wait_for(DEPENDENCY_HELD, parent, " to be promoted", why);
  return wait_for(rollout && rollout->held ? DEPENDENCY_HELD : DEPENDENCY_COMING, parent, " to roll out", why);
}

static bool is_scheduled(const Model__ServiceSpec *spec) {
  return spec && spec->job && *PB_STR(spec->job->schedule);
}

uint64_t parent_rollout_job_revision(const struct sched_state *state, const struct sched_service *job) {
  uint64_t wanted = job->job->record->revision;
  const Model__ServiceSpec *spec = wanted_spec(job);
  const struct sched_service *parent = is_scheduled(spec) ? parent_of(state, job, spec) : NULL;
  if (!parent || follows_stable(spec, parent))
    return wanted;

  for (size_t i = job->revision_count; i-- > 0;) {
    const struct sched_revision *revision = job->revisions[i];
    if (!revision->gone && is_scheduled(revision->spec) && follows_stable(revision->spec, parent))
      return revision->number;
  }
  return wanted;
}
