#include "common/spec/daemon_ports.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/overlay/overlay.h"
#include "common/spec/spec.h"

#define DNS_PORT 53 /* of the node's private address, where its proxy answers */
#define MOVE(key) "set [ports] " key " in node.toml on every node, and restart orca there"

/* Daemons listen on the node's address or on loopback; behind NAT on all addresses. */
static bool has_daemons(const char *address, const struct node_config *node) {
  return node->behind_nat || !address || !*address || strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0 ||
         strncmp(address, "127.", 4) == 0 || strcmp(address, "::1") == 0 || strcmp(address, node->address) == 0;
}

/* "10.0.0.1:6880" */
static uint32_t port_of(const char *listen) {
  const char *colon = strrchr(listen, ':');
  return colon ? (uint32_t)strtoul(colon + 1, NULL, 10) : 0;
}

/* The kernel takes the ports of VXLAN and WireGuard on every address. */
static const char *udp_owner(const struct node_config *node, const char *address, uint32_t first, uint32_t last, uint32_t *ret_port) {
  bool gossips = has_daemons(address, node);
  const struct {
    uint32_t port;
    const char *owner;
  } ports[] = {
      {gossips ? node->port_gossip : 0, "orca-agent"},
      {OVERLAY_UDP_PORT, "orca's private network (VXLAN)"},
      {OVERLAY_WIREGUARD_PORT, "orca's private network (WireGuard)"},
  };
  for (size_t n = 0; n < sizeof ports / sizeof *ports; n++)
    if (ports[n].port && ports[n].port >= first && ports[n].port <= last) {
      *ret_port = ports[n].port;
      return ports[n].owner;
    }
  return NULL;
}

const char *daemon_port_owner(const struct node_config *node, const Model__ClusterSpec *cluster, const char *address, uint32_t first, uint32_t last,
                              Model__Protocol protocol, uint32_t *ret_port) {
  /* The API's default is refused wherever it was moved: another master may still have it. The next four are the same on all nodes. */
  const struct {
    uint32_t port;
    const char *owner;
  } ports[] = {
      {node->port_api, "orca's API"},
      {6880, "orca's API"},
      {node->port_gateway, "orca's node gateway"},
      {node->port_store, "orca-store"},
      {node->port_raft, "orca-store"},
      {node->port_gossip, "orca-agent"},
      {cluster ? PB_GET(cluster, http_port, 0) : 0, "orca-proxy (http)"},
      {cluster ? PB_GET(cluster, https_port, 0) : 0, "orca-proxy (https)"},
      {node->port_http, "orca-proxy (http)"},
      {node->port_https, "orca-proxy (https)"},
  };
  if (protocol == MODEL__PROTOCOL__UDP)
    return udp_owner(node, address, first, last, ret_port);
  if (!has_daemons(address, node))
    return NULL;
  for (size_t n = 0; n < sizeof ports / sizeof *ports; n++)
    if (ports[n].port && ports[n].port >= first && ports[n].port <= last) {
      *ret_port = ports[n].port;
      return ports[n].owner;
    }
  for (size_t n = 0; cluster && n < cluster->n_api_listen; n++) {
    uint32_t port = port_of(cluster->api_listen[n]);
    if (port && port >= first && port <= last) {
      *ret_port = port;
      return "orca's API";
    }
  }
  return NULL;
}

static const char *remedy(const struct node_config *node, uint32_t port, const char *owner) {
  if (strcmp(owner, "orca-proxy (http)") == 0 || strcmp(owner, "orca-proxy (https)") == 0)
    return ", set a `domain`, or list this single port in `node_ports` to receive unmatched domains; to move the proxy, set [ports] in node.toml or "
           "[proxy] in cluster.toml";
  if (strstr(owner, "DNS"))
    return ", or add it to `host_ports`, like \"0.0.0.0:53:53/udp\"";
  if (strstr(owner, "API"))
    return port == 6880 ? "; 6880 stays reserved even if you change [ports] api in node.toml"
                        : ", or move the API with [ports] api in node.toml or [api] listen in cluster.toml";
  return port == node->port_gateway  ? ", or move the gateway: " MOVE("gateway")
         : port == node->port_store  ? ", or move the store: " MOVE("store")
         : port == node->port_raft   ? ", or move the store: " MOVE("raft")
         : port == node->port_gossip ? ", or move the agent: " MOVE("gossip")
                                     : "; this port is not configurable";
}

static int refuse(uint32_t port, const char *owner, const char *alternatives, struct err *err) {
  return err_set(err, ERR_DENIED, "port %u is reserved for %s: choose another port%s", port, owner, alternatives);
}

static uint32_t proxy_port(const struct node_config *node, const Model__ClusterSpec *cluster, bool https) {
  if (https)
    return cluster ? PB_GET(cluster, https_port, node->port_https) : node->port_https;
  return cluster ? PB_GET(cluster, http_port, node->port_http) : node->port_http;
}

/* Returns the owner of a TCP port, ignoring the proxy's HTTP and HTTPS ports; NULL: none. */
static const char *owner_besides_proxy(const struct node_config *node, const Model__ClusterSpec *cluster, uint32_t port) {
  if (port == DNS_PORT)
    return "orca's DNS server";

  struct node_config daemons = *node;
  Model__ClusterSpec settings = *cluster;
  daemons.port_http = daemons.port_https = 0;
  daemons.port_gossip = 0; /* UDP */
  settings.has_http_port = settings.has_https_port = false;
  return daemon_port_owner(&daemons, &settings, NULL, port, port, MODEL__PROTOCOL__TCP, &port);
}

int daemon_ports_check_proxy_change(const struct node_config *node, const Model__ClusterSpec *before, const Model__ClusterSpec *cluster, bool https,
                                    struct err *err) {
  uint32_t port = proxy_port(node, cluster, https);
  if (port == proxy_port(node, before, https))
    return 0;
  if (port == proxy_port(node, cluster, !https))
    return err_set(err, ERR_DENIED, "HTTP and HTTPS cannot share port %u: set `http_port` and `https_port` to different ports", port);

  const char *owner = owner_besides_proxy(node, cluster, port);
  return owner ? refuse(port, owner, "", err) : 0;
}

bool daemon_port_is_front(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__PortMap *map) {
  uint32_t http = proxy_port(node, cluster, false), https = proxy_port(node, cluster, true);
  return map->protocol == MODEL__PROTOCOL__TCP && PB_GET(map, count, 1) == 1 && (map->host_port == http || map->host_port == https);
}

int daemon_ports_check(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec, const char **ret_key,
                       struct err *err) {
  Model__PortMap map;
  for (size_t n = 0; spec_node_port(spec, n, &map); n++) {
    uint32_t first = map.host_port, port;
    const char *owner = daemon_port_owner(node, cluster, map.address, first, first + PB_GET(&map, count, 1) - 1, map.protocol, &port);
    if (!owner)
      continue;
    *ret_key = spec_port_key(spec, first);
    return refuse(port, owner, remedy(node, port, owner), err);
  }
  return 0;
}

int daemon_ports_check_proxied(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec, struct err *err) {
  Model__PortMap map;
  for (size_t n = 0; spec_proxied_port(spec, n, &map); n++) {
    uint32_t first = map.host_port, last = first + PB_GET(&map, count, 1) - 1, port = DNS_PORT;
    const char *owner =
        first <= DNS_PORT && last >= DNS_PORT ? "orca's DNS server" : daemon_port_owner(node, cluster, NULL, first, last, map.protocol, &port);
    bool of_node_ports = n || !PB_GET(spec, node_port, 0);
    if (owner && !(of_node_ports && daemon_port_is_front(node, cluster, &map)))
      return refuse(port, owner, remedy(node, port, owner), err);
  }
  return 0;
}
