#include "orca-apiserver/state/role_holders.h"

#include "common/bus/pb.h"
#include "orca-apiserver/state/route_claims.h"

static enum role_claim claim_of(const struct api_cache *cache, const Model__Instance *instance, const char *role) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  return status && status->n_roles ? role_claim(instance, status, api_cache_node_status(cache, PB_STR(instance->node)), role) : ROLE_NONE;
}

struct role_holders role_holders_of(const struct api_cache *cache, const char *project, const char *service, const char *role) {
  struct role_holders all = {cache, role, ROLE_NONE, api_records_of(cache, API_INSTANCES, project, service)};
  struct api_records instances = all.instances;
  for (const Model__Instance *instance; all.best != ROLE_FIRM && (instance = api_next(&instances));) {
    enum role_claim claim = claim_of(cache, instance, role);
    all.best = claim > all.best ? claim : all.best;
  }
  return all;
}

const Model__Instance *role_holders_next(struct role_holders *all) {
  for (const Model__Instance *instance; all->best != ROLE_NONE && (instance = api_next(&all->instances));)
    if (claim_of(all->cache, instance, all->role) == all->best)
      return instance;
  return NULL;
}

bool instance_has_role(const struct api_cache *cache, const Model__Instance *instance, const char *role) {
  enum role_claim claim = claim_of(cache, instance, role);
  return claim == ROLE_FIRM || (claim != ROLE_NONE && claim == role_holders_of(cache, instance->project, instance->service, role).best);
}

bool service_follows_role(const struct api_cache *cache, const Model__Service *service) {
  if (!spec_own_role(routed_spec(cache, service)))
    return false;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  uint64_t stable = rollout ? rollout->stable_revision : 0;
  if (!stable || spec_own_role(api_spec(cache, service->project, service->name, stable)))
    return true;
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (!instance->job && instance->revision == stable && instance->desired == MODEL__DESIRED__DESIRED_RUN)
      return false;
  return true;
}
