#include "orca-apiserver/deploy/checks/role_checks.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/service_address.h"

/* NULL: all nodes know roles and checks. */
static const char *earlier_node(const struct api_cache *cache) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *node; (node = api_next(&all));)
    if (node->version && !node->takes_roles)
      return PB_STR(node->name);
  return NULL;
}

/* Why Docker would answer for its names, which knows nothing of roles; NULL: the proxy does. */
static const char *why_docker_answers(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, bool local_dns) {
  struct spec_networks networks;
  if (cluster_has_overlay(cache))
    return NULL;
  if (!local_dns)
    return "a cluster with loopback addresses uses Docker's DNS, which does not support roles: set local_dns = true in node.toml (`make up` does "
           "this when run as root), or give the nodes routable addresses";
  spec_networks(spec, set->cluster ? set->cluster : api_cache_cluster(cache, NULL), &networks);
  return networks.count > 1 ? "on a cluster with loopback addresses, a service with roles can be on one network only" : NULL;
}

void api_roles_check_deploy(const struct api_cache *cache, const struct spec_set *set, bool local_dns, struct spec_faults *faults) {
  const char *earlier = earlier_node(cache);
  for (size_t i = 0, place = 0; i < set->service_count; place += !set->services[i++]->job) {
    const Model__ServiceSpec *spec = set->services[i];
    const char *key = spec->n_roles ? "roles" : "checks", *why = spec->n_roles ? why_docker_answers(cache, set, spec, local_dns) : NULL;
    char path[64];
    snprintf(path, sizeof path, "services[%zu].%s", place, key);
    if (why)
      spec_fault_add(faults, "", 0, 0, path, "%s", why);
    else if (earlier && (spec->n_roles || spec->n_checks))
      spec_fault_add(faults, "", 0, 0, path, "node %s runs an earlier release, which does not support `%s`: finish `orcactl update` first", earlier,
                     key);
  }
}
