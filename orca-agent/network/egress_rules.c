#include "orca-agent/network/egress_rules.h"

#include <stdio.h>
#include <string.h>

#include "common/crypto/crypto.h"

#define EARLIER_MAC_PREFIX "02:e6" /* of containers that earlier releases have created */
#define MAC_PREFIX_SIZE 9
#define REJECT "reject with icmp type admin-prohibited\n"

/* A cluster rejects unknown containers with its prefix, so clusters on one machine need different ones. */
static void mac_prefix(const char *cluster_id, char out[MAC_PREFIX_SIZE]) {
  uint32_t hash = crypto_crc32c(0, cluster_id, strlen(cluster_id));
  snprintf(out, MAC_PREFIX_SIZE, "06:%02x:%02x", hash >> 8 & 255, hash & 255);
}

void egress_mac(const char *cluster_id, const char *instance, char out[EGRESS_MAC_SIZE]) {
  char prefix[MAC_PREFIX_SIZE];
  mac_prefix(cluster_id, prefix);

  uint32_t hash = crypto_crc32c(0, instance, strlen(instance));
  snprintf(out, EGRESS_MAC_SIZE, "%s:%02x:%02x:%02x", prefix, hash >> 16 & 255, hash >> 8 & 255, hash & 255);
}

void egress_table(const char *cluster_id, char out[EGRESS_TABLE_SIZE]) {
  snprintf(out, EGRESS_TABLE_SIZE, "orca-%.8s-out", cluster_id);
}

static void write_target(const struct egress_target *t, struct buf *to) {
  char range[20];
  overlay_print(t->range, range);
  buf_printf(to, "    ip daddr %s ", range);
  if (t->port)
    buf_printf(to, "meta l4proto { tcp, udp } th dport %u ", t->port);
  buf_add_str(to, "accept\n");
}

/* Matches the destination before NAT, because Docker rewrites that of a published port. */
static void write_denied(const struct egress_target *t, struct buf *to) {
  char range[20];
  overlay_print(t->range, range);

  buf_printf(to, "    ct original ip daddr %s ", range);
  if (t->port)
    buf_printf(to, "meta l4proto { tcp, udp } ct original proto-dst %u ", t->port);
  buf_add_str(to, REJECT);
}

static void write_container(const struct egress_container *c, size_t number, struct buf *to) {
  buf_printf(to, "  chain container%zu {\n", number);
  if (c->bridge)
    buf_printf(to, "    iifname \"%s\" oifname \"%s\" accept\n", c->bridge, c->bridge);
  for (size_t i = 0; i < c->network_count; i++) {
    char mask[16], address[16];
    overlay_print_address(~(UINT32_MAX >> c->networks[i].prefix) & ~c->node_bits, mask);
    overlay_print_address(c->networks[i].address, address);
    buf_printf(to, "    ip daddr & %s == %s fib daddr type != local accept\n", mask, address);
  }

  for (size_t i = 0; i < c->denied_count; i++)
    write_denied(&c->targets[i], to);
  if (c->incomplete)
    buf_add_str(to, "    drop\n");

  for (size_t i = c->denied_count; i < c->target_count; i++)
    write_target(&c->targets[i], to);
  buf_add_str(to, "    " REJECT "  }\n");
}

/* In the forward chain come packets to elsewhere, in the input chain those to this machine. */
static void write_hook(const char *cluster_id, const char *hook, struct buf *to) {
  char prefix[MAC_PREFIX_SIZE];
  mac_prefix(cluster_id, prefix);

  buf_printf(to,
             "  chain %s {\n"
             "    type filter hook %s priority filter - 20; policy accept;\n"
             "    ether saddr & ff:ff:00:00:00:00 == " EARLIER_MAC_PREFIX ":00:00:00:00 jump limited\n"
             "    ether saddr & ff:ff:ff:00:00:00 == %s:00:00:00 jump limited\n"
             "    ip saddr @containers jump limited\n"
             "  }\n",
             hook, hook, prefix);
}

void egress_write(const char *cluster_id, const struct egress_container *list, size_t count, struct buf *to) {
  char table[EGRESS_TABLE_SIZE], address[16];
  egress_table(cluster_id, table);
  buf_printf(to, "add table ip %s\ndelete table ip %s\ntable ip %s {\n  set containers {\n    type ipv4_addr\n", table, table, table);
  for (size_t i = 0; i < count; i++) {
    overlay_print_address(list[i].address, address);
    buf_printf(to, "%s%s%s", i ? ", " : "    elements = { ", address, i + 1 == count ? " }\n" : "");
  }
  buf_add_str(to, "  }\n");
  for (size_t i = 0; i < count; i++)
    write_container(&list[i], i, to);
  buf_add_str(to, "  chain limited {\n"
                  "    ct state established,related accept\n"
                  "    fib daddr type local meta l4proto { tcp, udp } th dport 53 accept\n");
  for (size_t i = 0; i < count; i++) {
    overlay_print_address(list[i].address, address);
    buf_printf(to, "%s%s : jump container%zu%s", i ? ", " : "    ip saddr vmap { ", address, i, i + 1 == count ? " }\n" : "");
  }
  /* A container that has just started has no chain yet. TCP retransmits a dropped packet, but fails on a rejected one. */
  buf_add_str(to, "    drop\n  }\n");
  write_hook(cluster_id, EGRESS_CHAIN, to);
  write_hook(cluster_id, "input", to);
  buf_add_str(to, "}\n");
}
