#include "orca-apiserver/views/domain_dns.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/cidr.h"
#include "orca-apiserver/state/records.h"

static bool contains(const char *range, const struct cidr *address) {
  struct cidr parsed;
  return range && cidr_parse(range, &parsed) && cidr_has(&parsed, 1, address->addr);
}

/* "node", "proxy" for one of [proxy] trusted_proxies, or "other". */
static const char *owner_of(const struct api_cache *cache, const struct node_config *node, const char *text) {
  const Model__ClusterSpec *cluster = api_settings(cache);
  struct api_records all = api_records(cache, API_NODES);
  struct cidr address;
  if (!cidr_parse(text, &address))
    return "other";
  if (contains(node->public_address, &address))
    return "node";
  for (const Model__Node *one; (one = api_next(&all));)
    if (contains(one->address, &address))
      return "node";
  for (size_t i = 0; i < cluster->n_addresses; i++)
    if (contains(cluster->addresses[i]->ip, &address))
      return "node";
  for (size_t i = 0; i < cluster->n_trusted_proxies; i++)
    if (contains(cluster->trusted_proxies[i], &address))
      return "proxy";
  return "other";
}

void domain_dns_json(const struct api_cache *cache, const struct node_config *node, const json_t *found, const char *error, struct api_json *json) {
  const Model__ClusterSpec *cluster = api_settings(cache);
  bool by_proxy = false, elsewhere = false;
  size_t i;
  json_t *one;
  api_json_array(json, "addresses");
  json_array_foreach(found, i, one) {
    const char *address = json_is_string(one) ? json_string_value(one) : "", *owner = owner_of(cache, node, address);
    by_proxy |= strcmp(owner, "proxy") == 0;
    elsewhere |= strcmp(owner, "other") == 0;
    api_json_object(json, NULL);
    api_json_str(json, "address", address);
    api_json_str(json, "of", owner);
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_str(json, "state", !found ? "unknown" : !json_array_size(found) ? "missing" : elsewhere ? "elsewhere" : by_proxy ? "proxy" : "ok");
  api_json_str(json, "expected",
               cluster->n_addresses            ? PB_STR(cluster->addresses[0]->ip)
               : *PB_STR(node->public_address) ? node->public_address
                                               : PB_STR(node->address));
  api_json_str(json, "error", found ? "" : error);
}
