/* A spec's rollout settings, with their defaults. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_POLICY_H
#define ORCA_COMMON_SPEC_ROLLOUT_POLICY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

struct rollout_policy {
  Model__DeployStrategy strategy;
  uint32_t max_unavailable, max_surge;
  uint64_t timeout_ms, keep_ms;
  bool auto_rollback;
  bool stop_first; /* binds a host port or a volume */
  bool members;
};

struct rollout_policy rollout_policy_of(const Model__ServiceSpec *spec);

/* Whether an old instance and its successor must never run at the same time. */
static inline bool rollout_forbids_overlap(const struct rollout_policy *policy) {
  return policy->stop_first || policy->strategy == MODEL__DEPLOY_STRATEGY__RECREATE;
}

/* Whether an old instance stops before its successor starts: the two must not overlap, share a member's identity, or have no surge to overlap in. */
static inline bool rollout_stops_first(const struct rollout_policy *policy) {
  return rollout_forbids_overlap(policy) || policy->members || (!policy->max_surge && policy->max_unavailable);
}

/* Whether the rollout stops first and is neither canary nor blue-green. */
static inline bool rollout_replaces_in_place(const struct rollout_policy *policy) {
  bool runs_beside = policy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || policy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN;
  return !runs_beside && rollout_stops_first(policy);
}

#endif
