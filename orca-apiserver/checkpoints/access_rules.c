#include "orca-apiserver/checkpoints/access_rules.h"

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/team_auth.h"
#include "orca-apiserver/state/route_claims.h"

static bool copy_rules(const Model__ServiceSpec *source, Model__ServiceSpec *target) {
  const Model__ProxyRules *current = source ? source->proxy : NULL;
  if (!current)
    return false;

  AUTO_PB Model__ProxyRules *before = api_copy_or_new(target->proxy, &model__proxy_rules__descriptor);
  Model__ProxyRules rules = *before; /* shares its parts */
  if (current->n_allow) {
    rules.allow = current->allow;
    rules.n_allow = current->n_allow;
  }
  if (current->basic_auth)
    rules.basic_auth = current->basic_auth;
  if (current->client_ca)
    rules.client_ca = current->client_ca;

  /* The team login marks this field, so the copy must not add or remove the mark. */
  if (forward_auth_url(current) && team_auth_is_on(current) == team_auth_is_on(before)) {
    rules.forward_auth = current->forward_auth;
    rules.forward_auth_headers = current->forward_auth_headers;
    rules.n_forward_auth_headers = current->n_forward_auth_headers;
  }
  if (pb_equal(&rules.base, &before->base))
    return false;

  pb_free(target->proxy);
  target->proxy = api_copy_or_new(&rules, &model__proxy_rules__descriptor);
  return true;
}

/* The two revisions differ after an unfinished or failed rollout. */
bool access_rules_keep(const struct api_cache *cache, const Model__Service *service, Model__ServiceSpec *target) {
  bool changed = copy_rules(api_service_spec(cache, service), target);
  changed |= copy_rules(routed_spec(cache, service), target);
  return changed;
}
