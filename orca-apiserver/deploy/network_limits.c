#include "orca-apiserver/deploy/network_limits.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/overlay/overlay.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/gateway/network_indexes.h"
#include "orca-apiserver/state/service_address.h"

/* ---- the number of networks ---- */

void api_network_check_count(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  const Model__ClusterSpec *cluster = set->cluster ? set->cluster : api_cache_cluster(cache, NULL);
  struct api_smap new = {0};
  size_t left = cluster_has_overlay(cache) ? api_network_free_indexes(cache, set->service_count) : SIZE_MAX;
  for (size_t i = 0; i < set->service_count && left != SIZE_MAX; i++) {
    char name[SPEC_NETWORK_MAX], path[64];
    spec_network_name(set->services[i], cluster, name);
    if (!*name || api_network_has_index(cache, name) || !api_smap_slot(&new, name) || new.count <= left)
      continue;
    snprintf(path, sizeof path, "services[%zu].network", i);
    spec_fault_add(faults, "", 0, 0, path,
                   "the cluster has reached the limit of %u networks: remove a project, or share a [[network]] between projects in cluster.toml",
                   OVERLAY_NETWORKS - 1);
  }
  api_smap_clear(&new, NULL);
}

/* ---- egress rules ---- */

void api_network_check_egress(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  if (cluster_has_overlay(cache))
    return;

  const Model__ClusterSpec *cluster = set->cluster ? set->cluster : api_cache_cluster(cache, NULL);
  size_t services = 0, jobs = 0;

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    size_t place = spec->job ? jobs++ : services++;
    struct spec_networks networks;
    spec_networks(spec, cluster, &networks);

    if (!spec_has_egress_rules(spec, spec->compose != NULL) || networks.count < 2)
      continue;

    char path[64];
    snprintf(path, sizeof path, "%s[%zu].egress", spec->job ? "jobs" : "services", place);
    spec_fault_add(faults, "", 0, 0, path,
                   "%s has egress rules and several networks, which needs the private network: use one network, or give the nodes routable addresses",
                   spec->name);
  }
}

/* ---- after a change of the range ---- */

static bool is_outside(const struct api_cache *cache, struct overlay_range subnet, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const Model__Node *node = api_cache_node(cache, PB_STR(instance->node), NULL);
  const Model__NodeStatus *reported = api_cache_node_status(cache, PB_STR(instance->node));
  struct in_addr address;
  uint32_t owner, network;
  return status && node && PB_GET(node, index, 0) && reported && !*PB_STR(reported->overlay_error) &&
         inet_pton(AF_INET, PB_STR(status->address), &address) == 1 && strcmp(PB_STR(node->address), status->address) != 0 &&
         !overlay_find(subnet, ntohl(address.s_addr), &owner, &network);
}

size_t api_network_outside(const struct api_cache *cache, const Model__ClusterSpec *cluster, char *out, size_t size) {
  size_t count, found = 0, used = 0;
  char last[INSTANCE_ID_MAX] = "";
  struct overlay_range subnet;
  const struct api_smap_entry *all = api_cache_all(cache, API_INSTANCES, &count);
  *out = 0;
  if (overlay_parse(cluster ? PB_STR(cluster->overlay_subnet) : NULL, &subnet, NULL) < 0)
    return 0;
  for (size_t i = 0; i < count; i++) { /* sorted by service */
    const Model__Instance *instance = API_MSG(&all[i], Model__Instance);
    char name[INSTANCE_ID_MAX];
    snprintf(name, sizeof name, "%s/%s", PB_STR(instance->project), PB_STR(instance->service));
    if (strcmp(name, last) == 0 || !is_outside(cache, subnet, instance))
      continue;
    snprintf(last, sizeof last, "%s", name);
    found++;
    if (used + strlen(name) + 2 < size)
      used += (size_t)snprintf(out + used, size - used, "%s%s", used ? " " : "", name);
  }
  return found;
}
