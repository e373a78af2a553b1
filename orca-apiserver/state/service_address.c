#include "orca-apiserver/state/service_address.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"

/* Either all nodes have one or none, since loopback addresses do not mix with others. */
bool cluster_has_overlay(const struct api_cache *cache) {
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    if (PB_GET(node, index, 0))
      return true;
  return false;
}

struct overlay_range service_address_range(const struct api_cache *cache, bool local_dns) {
  const Model__AddressPool *pool = api_record_at(cache, API_ADDRESS_POOL, KEY_ADDRESS_POOL, NULL);
  const Model__ClusterSpec *settings = api_settings(cache);
  struct overlay_range subnet;
  if (!pool || !PB_GET(settings, service_addresses, pool->by_default) || (!local_dns && !cluster_has_overlay(cache)) ||
      overlay_parse(settings->overlay_subnet, &subnet, NULL) < 0)
    return (struct overlay_range){0};
  return overlay_service_range(subnet);
}

bool service_address(const struct api_cache *cache, bool local_dns, const char *project, const char *name, char out[16]) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  const Model__ServiceAddress *record = api_record(cache, API_ADDRESSES, id, NULL);
  if (!record || !record->index || record->index >= OVERLAY_SERVICES)
    return false;
  struct overlay_range range = service_address_range(cache, local_dns);
  overlay_print_address(range.address + record->index, out);
  return range.prefix != 0;
}
