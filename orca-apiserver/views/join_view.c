#include "orca-apiserver/views/join_view.h"

#include <string.h>

#include "common/bus/pb.h"

/* The masters that the node speaks to: all but itself. */
static void masters_json(const struct api *api, const char *node, struct api_json *json) {
  struct api_records all = api_records(&api->cache, API_MASTERS);
  api_json_array(json, "masters");
  for (const Model__Master *master; (master = api_next(&all));) {
    if (strcmp(PB_STR(master->name), node) == 0)
      continue;
    api_json_object(json, NULL);
    api_json_str(json, "name", PB_STR(master->name));
    api_json_str(json, "address", PB_STR(master->address));
    api_json_str(json, "key", PB_STR(master->gateway_key));
    api_json_str(json, "store_key", PB_STR(master->store_key));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

void api_join_json(const struct api *api, const char *machine, const char *ca_pem, struct api_json *json) {
  const struct node_config *config = api->config;
  api_json_str(json, "cluster_id", config->cluster_id);
  api_json_str(json, "ca_pem", ca_pem);
  masters_json(api, machine, json);
  api_json_u64(json, "gateway_port", config->port_gateway);
  api_json_object(json, "ports");
  api_json_u64(json, "api", config->port_api);
  api_json_u64(json, "gateway", config->port_gateway);
  api_json_u64(json, "store", config->port_store);
  api_json_u64(json, "raft", config->port_raft);
  api_json_object_end(json);
}
