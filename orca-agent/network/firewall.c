#include "common/spec/spec_networks.h"
#include "orca-agent/network/firewall.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/overlay/client_ip.h"

#define METADATA_SERVICE "169.254.169.254" /* of cloud providers: hands out the machine's credentials */
#define DNS_QUERIES_PER_SECOND 4000u       /* of one container */
#define DNS_QUERIES_BURST 300u

void firewall_name(const char *cluster_id, char out[FIREWALL_NAME_SIZE]) {
  snprintf(out, FIREWALL_NAME_SIZE, "orca-%.8s", cluster_id);
}

struct texts {
  char subnet[20], slice[20], services[20], own[16];
  char mask[16];                     /* the bits of an address that say which network it belongs to */
  char bridges[NETWORK_DEVICE_SIZE]; /* this node's, as a pattern: another cluster on this machine has others */
};

static struct texts print(const struct network_plan *plan) {
  struct texts t;
  struct overlay_range slice = overlay_node_slice(plan->subnet, plan->node), network = overlay_network(plan->subnet, plan->node, 0);
  overlay_print(plan->subnet, t.subnet);
  overlay_print(slice, t.slice);
  overlay_print(overlay_service_range(plan->subnet), t.services);
  overlay_print_address(overlay_node_address(plan->subnet, plan->node), t.own);
  overlay_print_address((UINT32_MAX >> slice.prefix) & ~(UINT32_MAX >> network.prefix), t.mask);
  network_bridge_pattern(slice, t.bridges);
  return t;
}

static void write_sets(const struct network_plan *plan, struct buf *to) {
  char text[16];
  buf_add_str(to, "  set members {\n    type ipv4_addr\n    elements = { ");
  for (size_t n = 0; n < plan->member_count; n++) {
    overlay_print_address(plan->members[n], text);
    buf_printf(to, "%s%s", n ? ", " : "", text);
  }
  buf_add_str(to, " }\n  }\n  set earlier {\n    type ipv4_addr\n    flags interval\n");
  for (size_t n = 0; n < plan->earlier_count; n++) {
    char range[20];
    overlay_print(plan->earlier[n], range);
    buf_printf(to, "%s%s%s", n ? ", " : "    elements = { ", range, n + 1 == plan->earlier_count ? " }\n" : "");
  }
  /* nftables compares no two fields of a packet with each other, but finds a pair in a set. */
  buf_add_str(to, "  }\n  set same_network {\n    type ipv4_addr . ipv4_addr\n    elements = { ");
  struct overlay_range none = {0, plan->subnet.prefix};
  for (uint32_t n = 1; n < OVERLAY_NETWORKS; n++) {
    overlay_print_address(overlay_network(none, 0, n).address, text);
    buf_printf(to, "%s%s . %s", n > 1 ? ", " : "", text, text);
  }
  buf_add_str(to, " }\n  }\n  set same_last_byte {\n    type ipv4_addr . ipv4_addr\n    elements = { ");
  for (unsigned n = 0; n < 256; n++)
    buf_printf(to, "%s0.0.0.%u . 0.0.0.%u", n ? ", " : "", n, n);
  buf_add_str(to, " }\n  }\n");
}

/* Before Docker translates the addresses of published ports: what containers ask for is still to be seen. */
static void write_prerouting(const struct network_plan *plan, const struct texts *t, struct buf *to) {
  char from[48] = "ip saddr != @members", builders[256] = "";
  if (*plan->builders.bridge) /* steps ask the machine's own name servers, and on some clouds that is the metadata service */
    snprintf(builders, sizeof builders,
             "    iifname \"%s\" ip daddr " METADATA_SERVICE " meta l4proto { tcp, udp } th dport 53 accept\n"
             "    iifname \"%s\" jump from_container\n",
             plan->builders.bridge, plan->builders.bridge);
  if (plan->encrypted)
    snprintf(from, sizeof from, "iifname != \"%s\"", plan->tunnel.name);
  buf_printf(to,
             "  chain prerouting {\n"
             "    type filter hook prerouting priority mangle; policy accept;\n"
             "    iifname \"lo\" accept\n"
             "    udp dport %u @th,96,24 %u %s fib daddr type local drop\n" /* the VNI: other clusters may use the port */
             "    iifname \"%s\" ip saddr != %s drop\n"
             "%s"
             "    ip saddr @earlier jump from_container\n"
             "    ip saddr != %s accept\n"
             "    fib saddr . iif oif missing drop\n" /* a source address that belongs elsewhere */
             "    ip saddr & %s != 0.0.0.0 jump from_container\n"
             "  }\n",
             OVERLAY_UDP_PORT, plan->link.vni, from, t->bridges, t->subnet, builders, t->subnet, t->mask);
}

/* What containers reach of a node itself. family: "ip" or "ip6"; own: the node's address in the private network. */
static void write_to_node(const char *family, const char *own, const struct node_config *config, bool api_is_open, struct buf *to) {
  buf_printf(to, "  chain to_node {\n    tcp dport { %u, %u, %u, %u", config->port_gateway, config->port_store, config->port_raft,
             config->port_gossip);
  if (!api_is_open)
    buf_printf(to, ", %u", config->port_api);
  buf_printf(to,
             " } drop\n"
             "    udp dport { %u, %u } drop\n"
             "    %s daddr %s meta l4proto { tcp, udp } th dport != 53 drop\n"
             "  }\n",
             config->port_gossip, OVERLAY_UDP_PORT, family, own);
}

static void write_from_container(const struct texts *t, const struct node_config *config, bool api_is_open, struct buf *to) {
  buf_add_str(to, "  chain from_container {\n"
                  "    ct state established,related accept\n"
                  "    ip daddr " METADATA_SERVICE " drop\n"
                  "    ip daddr @members jump to_node\n"
                  "    fib daddr type local jump to_node\n"
                  "  }\n");
  write_to_node("ip", t->own, config, api_is_open, to);
}

/* Nobody answers a VXLAN packet: to follow these as connections would cost time for each, and memory. */
static void write_untracked(struct buf *to) {
  static const char *const hooks[] = {"prerouting", "output"};
  for (size_t n = 0; n < sizeof hooks / sizeof *hooks; n++)
    buf_printf(to, "  chain untracked_%s {\n    type filter hook %s priority raw; policy accept;\n    udp dport %u notrack\n  }\n", hooks[n],
               hooks[n], OVERLAY_UDP_PORT);
}

/* VXLAN keeps its unencrypted endpoints until the tunnel is ready, which it never is if wireguard-go is missing. */
static void write_encrypted_only(const struct network_plan *plan, struct buf *to) {
  if (!plan->encrypted)
    return;

  buf_printf(to,
             "  chain encrypted_only {\n"
             "    type filter hook output priority filter; policy accept;\n"
             "    udp dport %u @th,96,24 %u oifname != \"%s\" oifname != \"lo\" drop\n"
             "  }\n",
             OVERLAY_UDP_PORT, plan->link.vni, plan->tunnel.name);
}

static bool is_on(const Model__Network *set, const char *network) {
  const char *member;
  for (size_t n = 0; set->index && set->index < OVERLAY_NETWORKS && (member = network_member(set, n)); n++)
    if (strcmp(member, network) == 0)
      return true;
  return false;
}

/* The subnets whose containers are on the network, as the masked bits of their addresses. start: what precedes these in an address. */
static void write_subnets_on(const struct network_plan *plan, const char *network, const char *start, struct buf *to) {
  const char *before = "{ ";
  char text[16];
  for (size_t n = 0; n < plan->network_count; n++) {
    if (!is_on(plan->networks[n], network))
      continue;
    overlay_print_address(overlay_network((struct overlay_range){0, plan->subnet.prefix}, 0, plan->networks[n]->index).address, text);
    buf_printf(to, "%s%s%s", before, start, text);
    before = ", ";
  }
  buf_add_str(to, " }");
}

static bool is_first_set_on(const struct network_plan *plan, size_t at, const char *network) {
  for (size_t n = 0; n < at; n++)
    if (plan->networks[n]->n_members && is_on(plan->networks[n], network))
      return false;
  return is_on(plan->networks[at], network);
}

/* A rule for each network that is part of a set. Only the first packet of a connection comes so far. */
static void write_common_networks(const struct network_plan *plan, const char *family, const char *mask, const char *start, struct buf *to) {
  buf_add_str(to, "  chain common_network {\n");
  for (size_t n = 0; n < plan->network_count; n++)
    for (size_t k = 0; k < plan->networks[n]->n_members; k++) {
      const char *network = plan->networks[n]->members[k];
      if (!is_first_set_on(plan, n, network))
        continue;
      buf_printf(to, "    %s saddr & %s == ", family, mask);
      write_subnets_on(plan, network, start, to);
      buf_printf(to, " %s daddr & %s == ", family, mask);
      write_subnets_on(plan, network, start, to);
      buf_add_str(to, " accept\n");
    }
  buf_add_str(to, "  }\n");
}

static void write_forward(const struct network_plan *plan, const struct texts *t, struct buf *to) {
  buf_printf(to,
             "  chain " FIREWALL_CHAIN " {\n"
             "    type filter hook forward priority filter - 10; policy accept;\n"
             "    ip daddr @members udp dport %u drop\n" /* would leave with a member's address */
             "    iifname \"%s\" drop\n"
             "    iifname \"%s\" ip daddr != %s drop\n" /* no node is the others' router */
             "    ip daddr != %s accept\n"
             "    ct state established,related accept\n"
             "    ct status dnat ct original ip daddr != %s accept\n" /* a published port */
             "    ip saddr != %s drop\n"
             "    ip saddr & %s == 0.0.0.0 accept\n"
             "    ip saddr & %s . ip daddr & %s @same_network accept\n"
             "    jump common_network\n"
             "    drop\n"
             "  }\n",
             OVERLAY_UDP_PORT, plan->tunnel.name, plan->link.name, t->subnet, t->subnet, t->services, t->subnet, t->mask, t->mask, t->mask);
  write_common_networks(plan, "ip", t->mask, "", to);
}

/* Packets from other nodes to this machine itself. The machine's own firewall admits both devices (host_chains.h), so all is refused here but
 * answers, the nodes' checks, and VXLAN inside of WireGuard. */
static void write_input(const struct network_plan *plan, const struct texts *t, struct buf *to) {
  buf_printf(to,
             "  chain input {\n"
             "    type filter hook input priority filter - 10; policy accept;\n"
             "    iifname \"%s\" ct state new ip saddr & %s != 0.0.0.0 drop\n"
             "    iifname \"%s\" udp dport %u accept\n"
             "    iifname { \"%s\", \"%s\" } ct state new meta l4proto != icmp drop\n"
             "  }\n",
             plan->link.name, t->mask, plan->tunnel.name, OVERLAY_UDP_PORT, plan->link.name, plan->tunnel.name);
}

/* A container that uses a port published on its own node gets its answer from there, not from the container behind it.
 *
 * Where a service's address leads to the client's own bridge, the answer has to pass netfilter too. It does if the bridge hands its packets to
 * netfilter, and then they have no input device here; but not if the client is the instance itself. */
static void write_postrouting(const struct texts *t, struct buf *to) {
  buf_printf(to,
             "  chain postrouting {\n"
             "    type nat hook postrouting priority srcnat - 10; policy accept;\n"
             "    ip saddr %s ip daddr != %s masquerade\n"
             "    ip saddr %s ct status dnat ct original ip daddr != %s masquerade\n"
             "    ip daddr %s ct original ip daddr %s ip saddr & %s . ip daddr & %s @same_network jump own_bridge\n"
             "    ip saddr @earlier ip daddr != @earlier masquerade\n"
             "  }\n"
             "  chain own_bridge {\n"
             "    iifname \"%s\" masquerade\n"
             "    ip saddr & 0.0.0.255 . ip daddr & 0.0.0.255 @same_last_byte masquerade\n"
             "  }\n",
             t->slice, t->subnet, t->slice, t->services, t->slice, t->services, t->mask, t->mask, t->bridges);
}

/* Only nodes may announce a client's address (common/overlay/client_ip.h). A container's address is not used: the instance's replies to it might not
 * pass this node's connection tracking. Until the translation is inserted, the SYN is dropped and retransmitted. */
static void write_client_ip(const struct network_plan *plan, const struct texts *t, struct buf *to) {
  buf_printf(to,
             "  chain announced_client {\n"
             "    type nat hook postrouting priority srcnat - 20; policy accept;\n"
             "    ip hdrlength != 7 accept\n"
             "    @nh,%u,32 != 0x%x accept\n"
             "    @nh,%u,32 & 0x%x == 0x%x accept\n"
             "    ip daddr != %s accept\n"
             "    fib saddr type local goto " FIREWALL_CLIENT_CHAIN "\n"
             "    iifname \"%s\" ip saddr %s ip saddr & %s == 0.0.0.0 goto " FIREWALL_CLIENT_CHAIN "\n"
             "  }\n"
             "  chain " FIREWALL_CLIENT_CHAIN " {\n"
             "    drop\n"
             "  }\n",
             8 * CLIENT_IP_OPTION_OFFSET, CLIENT_IP_OPTION, 8 * CLIENT_IP_ADDRESS_OFFSET, ~(UINT32_MAX >> plan->subnet.prefix), plan->subnet.address,
             t->slice, plan->link.name, t->subnet, t->mask);
}

/* The node's proxy and probes reach containers on the host's network at the node's address, and not every router sends such packets back. */
static void write_own_address(const struct network_plan *plan, struct buf *to) {
  char address[16];
  overlay_print_address(plan->members[0], address);
  buf_printf(to, "  chain own_address {\n    type nat hook output priority -110; policy accept;\n    ip daddr %s redirect\n  }\n", address);
}

/* All queries wait in one socket of the proxy, which a single container could fill. A table of its own: the set changes with the traffic, and the
 * main table is compared with what it was. */
static void write_dns_shares(const char *name, const struct texts *t, struct buf *to) {
  buf_printf(to,
             "add table ip %s-dns\ndelete table ip %s-dns\ntable ip %s-dns {\n"
             "  set sources {\n    type ipv4_addr\n    size 65535\n    flags dynamic, timeout\n    timeout 10s\n  }\n"
             "  chain input {\n"
             "    type filter hook input priority filter - 5; policy accept;\n"
             "    ip daddr %s udp dport 53 update @sources { ip saddr limit rate over %u/second burst %u packets } drop\n"
             "  }\n"
             "}\n",
             name, name, name, t->own, DNS_QUERIES_PER_SECOND, DNS_QUERIES_BURST);
}

void firewall_write_names_only(const char *bridges, const char *proxy, struct buf *to) {
  char match[128];
  snprintf(match, sizeof match, "ip daddr " OVERLAY_NAMES_ONLY " iifname \"%.15s\" meta l4proto { tcp, udp } th dport 53", bridges);
  buf_printf(to,
             "  chain mark_names_only {\n    type filter hook prerouting priority mangle; policy accept;\n    %s ip dscp set %u\n  }\n"
             "  chain names_only {\n    type nat hook prerouting priority dstnat - 10; policy accept;\n    %s %s%s\n  }\n",
             match, OVERLAY_NAMES_ONLY_DSCP, match, proxy ? "dnat to " : "redirect", proxy ? proxy : "");
}

/* ---- IPv6 ---- */

#define METADATA_SERVICE6 "fd00:ec2::254"

struct texts6 {
  char subnet[NETWORK_V6_TEXT_SIZE], slice[NETWORK_V6_TEXT_SIZE], own[NETWORK_V6_TEXT_SIZE];
  char mask[24]; /* as in IPv4: of the last 32 bits */
};

static struct texts6 print6(const struct network_plan *plan, const char *cluster_id, const struct texts *v4) {
  struct texts6 t;
  network_v6_print(cluster_id, plan->subnet, t.subnet);
  network_v6_print(cluster_id, overlay_node_slice(plan->subnet, plan->node), t.slice);
  network_v6_print(cluster_id, (struct overlay_range){overlay_node_address(plan->subnet, plan->node), 32}, t.own);
  snprintf(t.mask, sizeof t.mask, "::%s", v4->mask);
  return t;
}

/* Nodes are reached by IPv4, so there are no members. What comes from a bridge is a container's, whatever address it gives itself. */
static void write_filters6(const struct texts *v4, const struct texts6 *t, const struct node_config *config, bool api_is_open, struct buf *to) {
  buf_printf(to,
             "  chain prerouting {\n"
             "    type filter hook prerouting priority mangle; policy accept;\n"
             "    iifname \"%s\" jump from_container\n"
             "    ip6 saddr != %s accept\n"
             "    fib saddr . iif oif missing drop\n"
             "    ip6 saddr & %s != :: jump from_container\n"
             "  }\n"
             "  chain from_container {\n"
             "    ct state established,related accept\n"
             "    ip6 daddr " METADATA_SERVICE6 " drop\n"
             "    fib daddr type local jump to_node\n"
             "  }\n",
             v4->bridges, t->subnet, t->mask);
  write_to_node("ip6", t->own, config, api_is_open, to);
}

static void write_ways6(const struct network_plan *plan, const struct texts6 *t, struct buf *to) {
  buf_printf(to,
             "  chain forward {\n"
             "    type filter hook forward priority filter - 10; policy accept;\n"
             "    ip6 daddr != %s accept\n"
             "    ct state established,related accept\n"
             "    ct status dnat accept\n"
             "    ip6 saddr != %s drop\n"
             "    ip6 saddr & %s == :: accept\n"
             "    ip6 saddr & %s . ip6 daddr & %s @same_network accept\n"
             "    jump common_network\n"
             "    drop\n"
             "  }\n"
             "  chain input {\n"
             "    type filter hook input priority filter - 10; policy accept;\n"
             "    iifname \"%s\" ct state new ip6 saddr %s ip6 saddr & %s != :: drop\n"
             "  }\n"
             "  chain postrouting {\n"
             "    type nat hook postrouting priority srcnat - 10; policy accept;\n"
             "    ip6 saddr %s ip6 daddr != %s masquerade\n"
             "  }\n",
             t->subnet, t->subnet, t->mask, t->mask, t->mask, plan->link.name, t->subnet, t->mask, t->slice, t->subnet);
  write_common_networks(plan, "ip6", t->mask, "::", to);
}

static void write_table6(const struct network_plan *plan, const char *cluster_id, const struct texts *v4, const struct node_config *config,
                         bool api_is_open, struct buf *to) {
  char name[FIREWALL_NAME_SIZE], text[16];
  struct texts6 t = print6(plan, cluster_id, v4);
  struct overlay_range none = {0, plan->subnet.prefix};
  firewall_name(cluster_id, name);
  buf_printf(to, "add table ip6 %s\ndelete table ip6 %s\ntable ip6 %s {\n  set same_network {\n    type ipv6_addr . ipv6_addr\n    elements = { ",
             name, name, name);
  for (uint32_t n = 1; n < OVERLAY_NETWORKS; n++) {
    overlay_print_address(overlay_network(none, 0, n).address, text);
    buf_printf(to, "%s::%s . ::%s", n > 1 ? ", " : "", text, text);
  }
  buf_add_str(to, " }\n  }\n");
  write_filters6(v4, &t, config, api_is_open, to);
  write_ways6(plan, &t, to);
  buf_add_str(to, "}\n");
}

/* A table of its own: Docker's bridge may have IPv6 while the private network has none. */
static void write_builders6(const struct network_plan *plan, const char *name, const char *own, const struct node_config *config, bool api_is_open,
                            struct buf *to) {
  buf_printf(to, "add table ip6 %s-build\ndelete table ip6 %s-build\n", name, name);
  if (!*plan->builders.bridge)
    return;
  buf_printf(to,
             "table ip6 %s-build {\n"
             "  chain prerouting {\n"
             "    type filter hook prerouting priority mangle; policy accept;\n"
             "    iifname != \"%s\" accept\n"
             "    ct state established,related accept\n"
             "    ip6 daddr " METADATA_SERVICE6 " drop\n"
             "    fib daddr type local jump to_node\n"
             "  }\n",
             name, plan->builders.bridge);
  write_to_node("ip6", own, config, api_is_open, to);
  buf_add_str(to, "}\n");
}

void firewall_write(const struct network_plan *plan, const char *cluster_id, const struct node_config *config, bool api_is_open, struct buf *to) {
  char name[FIREWALL_NAME_SIZE];
  struct texts t = print(plan);
  firewall_name(cluster_id, name);
  buf_printf(to, "add table ip %s\ndelete table ip %s\ntable ip %s {\n", name, name, name);
  write_sets(plan, to);
  write_prerouting(plan, &t, to);
  write_from_container(&t, config, api_is_open, to);
  write_untracked(to);
  write_encrypted_only(plan, to);
  write_forward(plan, &t, to);
  write_input(plan, &t, to);
  write_postrouting(&t, to);
  write_client_ip(plan, &t, to);
  firewall_write_names_only(t.bridges, t.own, to);
  if (config->behind_nat)
    write_own_address(plan, to);
  buf_add_str(to, "}\n");
  write_dns_shares(name, &t, to);
  if (plan->v6)
    write_table6(plan, cluster_id, &t, config, api_is_open, to);
  if (plan->builders.v6)
    write_builders6(plan, name, print6(plan, cluster_id, &t).own, config, api_is_open, to);
}
