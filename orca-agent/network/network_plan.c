#include "orca-agent/network/network_plan.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

#define ETHERNET_MTU 1500u
#define SMALLEST_MTU 576u /* that every IPv4 host accepts */

static uint32_t mask(unsigned prefix) {
  return prefix ? UINT32_MAX << (32 - prefix) : 0;
}

static bool overlaps(struct overlay_range a, struct overlay_range b) {
  uint32_t common = mask(a.prefix < b.prefix ? a.prefix : b.prefix);
  return (a.address & common) == (b.address & common);
}

const struct kernel_link *kernel_link_at(const struct kernel_state *has, int index) {
  for (size_t n = 0; n < has->link_count; n++)
    if (has->links[n].index == index)
      return &has->links[n];
  return NULL;
}

const struct kernel_link *kernel_link_named(const struct kernel_state *has, const char *name) {
  for (size_t n = 0; n < has->link_count; n++)
    if (strcmp(has->links[n].name, name) == 0)
      return &has->links[n];
  return NULL;
}

/* ---- overlaps ---- */

/* Returns whether the entry is on the VXLAN device, or on the bridge that this node has for that subnet. */
static bool is_ours(const struct network_plan *plan, const struct kernel_entry *entry, const struct kernel_link *link) {
  char bridge[NETWORK_DEVICE_SIZE];
  uint32_t node, network;
  if (link && (strcmp(link->name, plan->link.name) == 0 || strcmp(link->name, plan->tunnel.name) == 0))
    return true;
  if (!link || !overlay_find(plan->subnet, entry->range.address, &node, &network) || node != plan->node)
    return false;
  network_bridge_name(overlay_network(plan->subnet, node, network).address, bridge);
  return strcmp(link->name, bridge) == 0;
}

static const struct kernel_entry *find_overlap(const struct network_plan *plan, const struct kernel_state *has, struct overlay_range range) {
  for (size_t n = 0; n < has->entry_count; n++) {
    const struct kernel_entry *entry = &has->entries[n];
    bool is_default = entry->kind == KERNEL_ROUTE && !entry->range.prefix;
    if ((entry->kind == KERNEL_ADDRESS || entry->kind == KERNEL_ROUTE) && !is_default && overlaps(entry->range, range) &&
        !is_ours(plan, entry, kernel_link_at(has, entry->link)))
      return entry;
  }
  return NULL;
}

/* Proposes the first private range of that size that nothing on this machine uses. */
static bool find_free(const struct network_plan *plan, const struct kernel_state *has, char out[20]) {
  static const struct overlay_range inside[] = {{0x0a000000, 8}, {0x64400000, 10}, {0xac100000, 12}};
  for (size_t n = 0; n < sizeof inside / sizeof *inside; n++) {
    unsigned prefix = plan->subnet.prefix > inside[n].prefix ? plan->subnet.prefix : inside[n].prefix;
    for (uint32_t at = 0; at < 1u << (prefix - inside[n].prefix); at++) {
      struct overlay_range range = {inside[n].address | at << (32 - prefix), prefix};
      if (!find_overlap(plan, has, range)) {
        overlay_print(range, out);
        return true;
      }
    }
  }
  return false;
}

static int check_overlap(const struct network_plan *plan, const struct kernel_state *has, struct err *err) {
  const struct kernel_entry *other = find_overlap(plan, has, plan->subnet);
  if (!other)
    return 0;
  char subnet[20], taken[20], free_range[20], remedy[120];
  const struct kernel_link *link = kernel_link_at(has, other->link);
  overlay_print(plan->subnet, subnet);
  overlay_print(other->range, taken);
  if (find_free(plan, has, free_range))
    snprintf(remedy, sizeof remedy, "set [overlay] subnet = \"%s\" in cluster.toml, which is free on this node", free_range);
  else
    snprintf(remedy, sizeof remedy, "no private range is free on this node: remove a route");
  return err_set(err, ERR_CONFLICT, "%s overlaps %s %s on %s: %s", subnet, other->kind == KERNEL_ROUTE ? "the route" : "the address", taken,
                 link ? link->name : "this machine", remedy);
}

/* Routes that others add while the private network is in use don't end it. */
static bool is_set_up(const struct network_plan *plan, const struct kernel_state *has) {
  const struct kernel_link *link = kernel_link_named(has, plan->link.name);
  uint32_t own = overlay_node_address(plan->subnet, plan->node);
  for (size_t n = 0; link && n < has->entry_count; n++)
    if (has->entries[n].kind == KERNEL_ADDRESS && has->entries[n].link == link->index && has->entries[n].range.address == own)
      return true;
  return false;
}

/* ---- the plan ---- */

static int parse_node(const Node__OverlayNode *node, uint32_t *ret_index, uint32_t *ret_address, struct err *err) {
  struct in_addr in;
  uint32_t index = PB_GET(node, index, 0);
  if (!index || index >= OVERLAY_NODES)
    return err_set(err, ERR_INVALID, "node %.63s cannot join the private network: its index %u is outside the range 1 to %u", PB_STR(node->name),
                   index, OVERLAY_NODES - 1);
  if (inet_pton(AF_INET, PB_STR(node->address), &in) != 1)
    return err_set(err, ERR_INVALID, "node %.63s has the address %.100s: the private network needs an IPv4 address", PB_STR(node->name),
                   PB_STR(node->address));
  *ret_index = index;
  *ret_address = ntohl(in.s_addr);
  return 0;
}

/* Returns the MTU of the link that has the node's address, or else of the one that the default route uses (the address may be translated outside). */
static unsigned underlay_mtu(const struct kernel_state *has, uint32_t address, bool *ret_is_local) {
  const struct kernel_link *link = NULL;
  *ret_is_local = false;
  for (size_t n = 0; n < has->entry_count && !*ret_is_local; n++) {
    const struct kernel_entry *entry = &has->entries[n];
    bool has_address = entry->kind == KERNEL_ADDRESS && entry->range.address == address;
    if (has_address || (entry->kind == KERNEL_ROUTE && !entry->range.prefix && !link))
      link = kernel_link_at(has, entry->link);
    *ret_is_local = has_address;
  }
  return link && link->mtu >= SMALLEST_MTU ? link->mtu : ETHERNET_MTU;
}

static struct kernel_entry *add_entry(struct network_plan *plan, enum kernel_entry_kind kind) {
  struct kernel_entry *entry = &plan->entries[plan->entry_count++];
  *entry = (struct kernel_entry){.kind = kind};
  return entry;
}

static void add_peer(struct network_plan *plan, uint32_t index, uint32_t address) {
  uint32_t gateway = overlay_node_address(plan->subnet, index);
  uint8_t mac[NETWORK_MAC_SIZE];
  network_mac(gateway, mac);
  struct kernel_entry *forward = add_entry(plan, KERNEL_FORWARD);
  forward->via = plan->encrypted ? overlay_tunnel_address(plan->subnet, index) : address;
  memcpy(forward->mac, mac, sizeof mac);
  struct kernel_entry *neighbour = add_entry(plan, KERNEL_NEIGHBOUR);
  neighbour->range = (struct overlay_range){gateway, 32};
  memcpy(neighbour->mac, mac, sizeof mac);
  struct kernel_entry *route = add_entry(plan, KERNEL_ROUTE);
  route->range = overlay_node_slice(plan->subnet, index);
  route->via = gateway;
  if (plan->v6) {
    struct kernel_entry neighbour6 = *neighbour, route6 = *route;
    neighbour6.kind = KERNEL_NEIGHBOUR6;
    route6.kind = KERNEL_ROUTE6;
    plan->entries[plan->entry_count++] = neighbour6;
    plan->entries[plan->entry_count++] = route6;
  }
  plan->members[plan->member_count++] = address;
}

static void add_self(struct network_plan *plan, const char *cluster_id, const struct kernel_state *has, uint32_t address) {
  uint32_t own = overlay_node_address(plan->subnet, plan->node);
  plan->members[plan->member_count++] = address;
  plan->tunnel.mtu = underlay_mtu(has, address, &plan->has_address) - NETWORK_WIREGUARD_OVERHEAD;
  plan->tunnel.local = overlay_tunnel_address(plan->subnet, plan->node);
  plan->link.mtu = plan->tunnel.mtu + (plan->encrypted ? 0 : NETWORK_WIREGUARD_OVERHEAD) - NETWORK_VXLAN_OVERHEAD;
  plan->link.local = plan->encrypted ? plan->tunnel.local : plan->has_address ? address : 0;
  plan->link.vni = network_vni(cluster_id);
  plan->link.udp_port = OVERLAY_UDP_PORT;
  plan->link.is_vxlan = plan->link.up = true;
  network_mac(own, plan->link.mac);
  add_entry(plan, KERNEL_ADDRESS)->range = (struct overlay_range){own, 32};
  /* What no node has stays on this device and gets no answer. Without this route it would leave by the default one, and Docker might give its
   * addresses to another network. */
  add_entry(plan, KERNEL_ROUTE)->range = plan->subnet;
  if (plan->v6) {
    add_entry(plan, KERNEL_ADDRESS6)->range = (struct overlay_range){own, 32};
    add_entry(plan, KERNEL_ROUTE6)->range = plan->subnet;
  }
}

/* Returns whether the range is in the private network of another cluster, which is on this machine too. */
static bool is_of_other_cluster(const struct network_plan *plan, const struct kernel_state *has, struct overlay_range range) {
  for (size_t n = 0; n < has->entry_count; n++) {
    const struct kernel_link *link = has->entries[n].kind == KERNEL_ROUTE ? kernel_link_at(has, has->entries[n].link) : NULL;
    if (link && link->is_vxlan && strcmp(link->name, plan->link.name) != 0 && overlaps(has->entries[n].range, range))
      return true;
  }
  return false;
}

static void add_earlier_networks(struct network_plan *plan, const struct kernel_state *has) {
  char bridge[NETWORK_DEVICE_SIZE];
  for (size_t n = 0; n < has->entry_count && plan->earlier_count < OVERLAY_NETWORKS; n++) {
    const struct kernel_entry *entry = &has->entries[n];
    const struct kernel_link *link = entry->kind == KERNEL_ROUTE ? kernel_link_at(has, entry->link) : NULL;
    network_bridge_name(entry->range.address, bridge);
    if (link && strcmp(link->name, bridge) == 0 && !overlaps(entry->range, plan->subnet) && !is_of_other_cluster(plan, has, entry->range))
      plan->earlier[plan->earlier_count++] = entry->range;
  }
}

int network_plan_make(const Node__Overlay *overlay, const char *node, const char *cluster_id, const struct kernel_state *has,
                      struct network_plan *ret, struct err *err) {
  struct network_plan plan = {0};
  uint32_t index, address;
  bool taken[OVERLAY_NODES] = {false};
  if (overlay_parse(overlay->subnet, &plan.subnet, err) < 0)
    return err_context(err, "[overlay] subnet");
  network_device_name(cluster_id, plan.link.name);
  network_tunnel_name(cluster_id, plan.tunnel.name);
  plan.v6 = PB_GET(overlay, ipv6, false);
  plan.networks = overlay->networks;
  plan.network_count = overlay->n_networks;
  for (size_t n = 0; n < overlay->n_networks; n++)
    plan.has_sets |= overlay->networks[n]->n_members > 0;
  plan.encrypted = strcmp(PB_STR(overlay->encrypt), "wireguard") == 0;
  for (size_t n = 0; n < overlay->n_nodes && !plan.node; n++) {
    if (strcmp(PB_STR(overlay->nodes[n]->name), node) != 0)
      continue;
    if (parse_node(overlay->nodes[n], &plan.node, &address, err) < 0)
      return -1;
    if (check_overlap(&plan, has, &plan.overlap) < 0 && !is_set_up(&plan, has))
      return err_set(err, ERR_CONFLICT, "%s", plan.overlap.msg);
    add_self(&plan, cluster_id, has, address);
    add_earlier_networks(&plan, has);
    network_v6_print(cluster_id, overlay_node_slice(plan.subnet, plan.node), plan.slice6);
    taken[plan.node] = true;
  }
  for (size_t n = 0; n < overlay->n_nodes && plan.node; n++) {
    if (strcmp(PB_STR(overlay->nodes[n]->name), node) == 0)
      continue;
    if (parse_node(overlay->nodes[n], &index, &address, NULL) < 0) /* that node's agent reports it */
      continue;
    if (index == plan.node)
      return err_set(err, ERR_INVALID, "node %.63s has the same private network index: %u", PB_STR(overlay->nodes[n]->name), index);
    if (taken[index])
      continue;
    taken[index] = true;
    add_peer(&plan, index, address);
  }
  *ret = plan;
  return 0;
}

/* ---- the comparison ---- */

static bool same_entry(const struct kernel_entry *a, const struct kernel_entry *b) {
  return a->kind == b->kind && a->range.address == b->range.address && a->range.prefix == b->range.prefix && a->via == b->via &&
         memcmp(a->mac, b->mac, sizeof a->mac) == 0;
}

static enum network_link_step compare_link(const struct kernel_link *want, const struct kernel_link *has) {
  if (!has)
    return NETWORK_LINK_CREATE;
  if (!has->is_vxlan || has->vni != want->vni || has->udp_port != want->udp_port || has->local != want->local || has->learning ||
      memcmp(has->mac, want->mac, sizeof want->mac) != 0)
    return NETWORK_LINK_REPLACE;
  return has->mtu != want->mtu || !has->up ? NETWORK_LINK_CHANGE : NETWORK_LINK_KEEP;
}

void network_plan_compare(const struct network_plan *plan, const struct kernel_state *has, struct network_steps *ret) {
  const struct kernel_link *link = kernel_link_named(has, plan->link.name);
  bool found[NETWORK_MAX_ENTRIES] = {false};
  *ret = (struct network_steps){.link = compare_link(&plan->link, link)};
  bool kept = ret->link == NETWORK_LINK_KEEP || ret->link == NETWORK_LINK_CHANGE;
  for (size_t n = 0; kept && n < has->entry_count; n++) {
    const struct kernel_entry *entry = &has->entries[n];
    if (entry->link != link->index)
      continue;
    size_t at = 0;
    while (at < plan->entry_count && !same_entry(&plan->entries[at], entry))
      at++;
    if (at < plan->entry_count)
      found[at] = true;
    else if (ret->remove_count < NETWORK_MAX_ENTRIES)
      ret->remove[ret->remove_count++] = *entry;
  }
  for (size_t n = 0; n < plan->entry_count; n++)
    if (!found[n])
      ret->add[ret->add_count++] = plan->entries[n];
}
