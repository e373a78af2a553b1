#include "orca-apiserver/images/atomic_pulls.h"

#include "common/bus/pb.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/deploy_records.h"
#include "common/spec/rollout/current.h"
#include "common/spec/rollout/policy.h"

static const Model__Rollout *rollout_of(const struct api_cache *cache, const Model__Service *service) {
  return api_cache_rollout(cache, service->project, service->name);
}

/* A rollout that the scheduler has not seen yet counts as progressing. */
static Model__RolloutState state_of(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = rollout_of(cache, service);
  return rollout_is_current(rollout, service) ? rollout->state : MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
}

/* Predicts the scheduler's decision to wait for images. */
static bool stops_first(const Model__ServiceSpec *spec) {
  struct rollout_policy policy = rollout_policy_of(spec);
  return rollout_replaces_in_place(&policy);
}

static bool is_running(const Model__Deploy *deploy) {
  return deploy->atomic && deploy_is_open(deploy) && !deploy->returning;
}

const Model__Service *atomic_pulls_member(const struct api_cache *cache, const Model__DeployedService *entry) {
  const Model__Service *service = api_cache_service(cache, PB_STR(entry->project), PB_STR(entry->name), NULL);
  bool awaits_rollout = entry->rolls || (!entry->was_stable && !entry->stopped && !deploy_removes(entry));
  if (!service || entry->job || !awaits_rollout || service->created_ms != entry->created_ms)
    return NULL;
  if (service->revision != entry->revision || service->generation != entry->generation)
    return NULL;

  return state_of(cache, service) == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE ? NULL : service;
}

bool atomic_pulls_are_open(const struct api_cache *cache, const Model__Deploy *deploy) {
  for (size_t i = 0; is_running(deploy) && i < deploy->n_services; i++) {
    const Model__Service *member = atomic_pulls_member(cache, deploy->services[i]);
    if (member && image_wait_is_open(member, rollout_of(cache, member)))
      return true;
  }
  return false;
}

bool atomic_pulls_has_failed(const struct api_cache *cache, const Model__Service *member) {
  return member->withdrawn_revision == member->revision || state_of(cache, member) != MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING;
}

bool atomic_pulls_was_reverted(const struct api_cache *cache, const Model__DeployedService *entry) {
  if (entry->job || entry->rolls || entry->has_result || deploy_removes(entry))
    return false;

  const Model__Service *service = api_cache_service(cache, PB_STR(entry->project), PB_STR(entry->name), NULL);
  return !service || service->revision < entry->revision || service->generation < entry->generation;
}

bool atomic_pulls_is_due(const struct api_cache *cache, const Model__Service *member) {
  const Model__ServiceSpec *spec = api_service_spec(cache, member);
  const Model__Rollout *rollout = rollout_of(cache, member);
  if (!spec || spec_awaits_build(spec) || member->stepped_revision == member->revision || atomic_pulls_has_failed(cache, member))
    return false;
  if (image_wait_is_open(member, rollout))
    return true;

  bool replaces = rollout && rollout->stable_revision && rollout->stable_revision != member->revision;
  return replaces && member->replicas && !member->stopped && stops_first(spec);
}

bool atomic_pulls_include(const struct api_cache *cache, const Model__Service *service) {
  if (!service || !atomic_pulls_is_due(cache, service))
    return false;

  struct api_records deploys = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));) {
    const Model__DeployedService *entry = is_running(deploy) ? deploy_find_service(deploy, service->project, service->name) : NULL;
    if (entry && atomic_pulls_member(cache, entry) && atomic_pulls_are_open(cache, deploy))
      return true;
  }
  return false;
}
