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

struct overlay_range address_pool_range(const struct api_cache *cache, bool local_dns) {
  struct overlay_range subnet;
  if (!api_record_at(cache, API_ADDRESS_POOL, KEY_ADDRESS_POOL, NULL) || (!local_dns && !cluster_has_overlay(cache)) ||
      overlay_parse(api_settings(cache)->overlay_subnet, &subnet, NULL) < 0)
    return (struct overlay_range){0};
  return overlay_service_range(subnet);
}

struct overlay_range service_address_range(const struct api_cache *cache, bool local_dns) {
  const Model__AddressPool *pool = api_record_at(cache, API_ADDRESS_POOL, KEY_ADDRESS_POOL, NULL);
  return pool && PB_GET(api_settings(cache), service_addresses, pool->by_default) ? address_pool_range(cache, local_dns) : (struct overlay_range){0};
}

static bool print_address(const struct api_cache *cache, struct overlay_range range, const char *id, char out[16]) {
  const Model__ServiceAddress *record = api_record(cache, API_ADDRESSES, id, NULL);
  if (!record || !record->index || record->index >= OVERLAY_SERVICES)
    return false;
  overlay_print_address(range.address + record->index, out);
  return range.prefix != 0;
}

bool further_name_address(const struct api_cache *cache, bool local_dns, const char *id, char out[16]) {
  return print_address(cache, address_pool_range(cache, local_dns), id, out);
}

bool service_address(const struct api_cache *cache, bool local_dns, const char *project, const char *name, char out[16]) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  return print_address(cache, service_address_range(cache, local_dns), id, out);
}
