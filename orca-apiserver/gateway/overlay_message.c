#include "orca-apiserver/gateway/overlay_message.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/overlay/overlay.h"

void api_overlay_free(Node__Overlay *overlay) {
  if (!overlay)
    return;
  for (size_t i = 0; overlay->nodes && i < overlay->n_nodes; i++)
    free(overlay->nodes[i]);
  free(overlay->nodes);
  free(overlay->networks);
  free_strings(overlay->internal_networks, overlay->n_internal_networks);
  free(overlay);
}

static void add_overlay_node(Node__Overlay *overlay, const Model__Node *node, const Model__NodeStatus *status) {
  Node__OverlayNode *one = pb_new(&node__overlay_node__descriptor);
  one->name = node->name;
  one->address = node->address;
  if (status)
    one->wireguard_key = status->wireguard_key;
  if (status && status->has_overlay_mtu)
    PB_SET(one, mtu, status->overlay_mtu);
  PB_SET(one, index, node->index);
  overlay->nodes[overlay->n_nodes++] = one;
}

static void add_internal_networks(Node__Overlay *overlay, const Model__ClusterSpec *cluster) {
  size_t size = 0;
  for (size_t i = 0; cluster && i < cluster->n_networks; i++)
    if (PB_GET(cluster->networks[i], internal, false))
      ARRAY_PUSH(overlay->internal_networks, overlay->n_internal_networks, size) = xasprintf(".%s", PB_STR(cluster->networks[i]->name));
}

Node__Overlay *api_overlay_build(const struct api_cache *cache) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  size_t nodes, networks;
  const struct api_smap_entry *all = api_cache_all(cache, API_NODES, &nodes), *all_networks = api_cache_all(cache, API_NETWORKS, &networks);
  Node__Overlay *overlay = pb_new(&node__overlay__descriptor);
  overlay->nodes = xcalloc(nodes + 1, sizeof(Node__OverlayNode *));
  overlay->networks = xcalloc(networks + 1, sizeof(Model__Network *));
  for (size_t i = 0; i < nodes; i++)
    if (PB_GET(API_MSG(&all[i], Model__Node), index, 0))
      add_overlay_node(overlay, API_MSG(&all[i], Model__Node), api_cache_node_status(cache, PB_STR(API_MSG(&all[i], Model__Node)->name)));
  for (size_t i = 0; i < networks; i++)
    overlay->networks[overlay->n_networks++] = PB_BORROW(API_MSG(&all_networks[i], Model__Network));
  add_internal_networks(overlay, cluster);
  if (!overlay->n_nodes)
    return overlay;
  overlay->subnet = PB_BORROW(cluster && *PB_STR(cluster->overlay_subnet) ? cluster->overlay_subnet : OVERLAY_SUBNET);
  if (cluster) { /* borrowed as a whole */
    overlay->encrypt = cluster->overlay_encrypt;
    if (PB_GET(cluster, overlay_ipv6, false))
      PB_SET(overlay, ipv6, true);
    overlay->addresses = cluster->addresses;
    overlay->n_addresses = cluster->n_addresses;
  }
  return overlay;
}
