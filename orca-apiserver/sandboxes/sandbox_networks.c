#include "orca-apiserver/sandboxes/sandbox_networks.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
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
  struct spec_networks networks;
  spec_networks(original, api_settings(cache), &networks);

  /* A network's name in the cluster is not a valid name in a spec. */
  copy->networks = xreallocarray(copy->networks, networks.count + 1, sizeof *copy->networks);
  for (size_t i = 0; i < networks.count; i++)
    if (network_bond_of(networks.names[i]) != NETWORKS_INTERNAL)
      copy->networks[copy->n_networks++] = xasprintf("copy-%08x", crypto_crc32c(0, networks.names[i], strlen(networks.names[i])));
}
