#include "common/spec/team_auth.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

void team_auth_turn_on(Model__ProxyRules **rules) {
  if (!*rules)
    *rules = pb_new(&model__proxy_rules__descriptor);

  PB_SET(*rules, auth, MODEL__PROXY_AUTH__PROXY_AUTH_TEAM);
  char *marked = xasprintf(TEAM_AUTH_MARKER "%s", PB_STR(forward_auth_url(*rules)));
  free((*rules)->forward_auth);
  (*rules)->forward_auth = marked;
}

static bool publishes(Model__PortMap *const *maps, size_t count, uint32_t port) {
  for (size_t i = 0; i < count; i++) {
    const Model__PortMap *map = maps[i];
    bool is_local = starts_with(PB_STR(map->address), "127.") || strcmp(PB_STR(map->address), "::1") == 0;
    bool has_port = port >= map->container_port && port - map->container_port < PB_GET(map, count, 1);
    if (has_port && !is_local && map->protocol == MODEL__PROTOCOL__TCP)
      return true;
  }
  return false;
}

const char *team_auth_bypass(const Model__ServiceSpec *spec) {
  if (spec->has_host_port)
    return "host_port";
  if (spec->has_node_port)
    return "node_port";
  if (publishes(spec->extra_ports, spec->n_extra_ports, spec->port))
    return "host_ports";
  return publishes(spec->node_ports, spec->n_node_ports, spec->port) ? "node_ports" : NULL;
}
