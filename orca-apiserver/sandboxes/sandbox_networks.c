#include "orca-apiserver/sandboxes/sandbox_networks.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/service_address.h"

bool sandbox_separates_services(const struct api_cache *cache, const struct sandbox_plan *plan) {
  /* Without the overlay, each network adds an interface, and the egress rules cover only the first. */
  if (!cluster_has_overlay(cache))
    return false;

  bool has_separate_pair = false;
  for (size_t i = 0; i < plan->count; i++) {
    AUTO_PB Model__Network *network = spec_network_record(plan->entries[i].revision->spec, api_settings(cache));
    if (!*network->name) /* the host's */
      return false;

    for (size_t k = 0; k < i; k++) {
      AUTO_PB Model__Network *other = spec_network_record(plan->entries[k].revision->spec, api_settings(cache));
      enum network_bond bond = network_bond(network, other);
      if (bond == NETWORKS_INTERNAL)
        return false;

      has_separate_pair |= bond == NETWORKS_APART;
    }
  }
  return has_separate_pair;
}

void sandbox_copy_networks(const struct api_cache *cache, const Model__ServiceSpec *original, Model__ServiceSpec *copy) {
  assert(!copy->n_networks && !copy->network);
  copy->networks = xreallocarray(copy->networks, SPEC_NETWORKS_MAX, sizeof *copy->networks);

  /* No [[network]] lists the sandbox's project, so every name denotes a network of its own. */
  const char *name;
  for (size_t i = 0; (name = spec_written_network(original, i)); i++) {
    if (strcmp(name, original->project) == 0 && !spec_shares_network(api_settings(cache), name, original->project))
      name = "default";
    if (!names_contain(copy->networks, copy->n_networks, name))
      copy->networks[copy->n_networks++] = xstrdup(name);
  }
}
