#include "common/spec/rollout/policy.h"

#include "common/bus/pb.h"
#include "common/spec/members.h"
#include "common/spec/spec.h"

struct rollout_policy rollout_policy_of(const Model__ServiceSpec *spec) {
  const Model__DeployPolicy none = MODEL__DEPLOY_POLICY__INIT, *deploy = spec->deploy ? spec->deploy : &none;
  struct rollout_policy policy = {
      .strategy = PB_GET(deploy, strategy, MODEL__DEPLOY_STRATEGY__ROLLING),
      .max_unavailable = PB_GET(deploy, max_unavailable, 0),
      .max_surge = PB_GET(deploy, max_surge, 1),
      .timeout_ms = PB_GET(deploy, timeout_ms, 300000),
      .keep_ms = PB_GET(deploy, keep_ms, 600000),
      .auto_rollback = PB_GET(deploy, auto_rollback, 1),
      .stop_first = spec_binds_node_resource(spec),
      .members = spec_has_members(spec),
  };

  /* Two revisions of a database on a bind mount cannot run side by side. */
  if (policy.stop_first && !rollout_replaces_in_place(&policy))
    policy.strategy = MODEL__DEPLOY_STRATEGY__ROLLING;
  return policy;
}
