#include "orca-agent/network/host_chains.h"

#include <stdio.h>
#include <string.h>

#include "orca-agent/network/hairpin.h"

enum rule { FROM_VXLAN, TO_VXLAN, FROM_TUNNEL, TO_TUNNEL, QUERIES, HAIRPIN, FROM_BRIDGES, TO_BRIDGES, BETWEEN_BRIDGES, TO_SLICE, TO_SLICE6, RULES };

#define BIT(n) (1u << (n))
#define INPUT (BIT(FROM_VXLAN) | BIT(FROM_TUNNEL) | BIT(QUERIES) | BIT(HAIRPIN))
#define OUTPUT (BIT(TO_VXLAN) | BIT(TO_TUNNEL) | BIT(TO_BRIDGES))
#define VXLAN (BIT(FROM_VXLAN) | BIT(TO_VXLAN))
#define FORWARD (VXLAN | BIT(HAIRPIN) | BIT(BETWEEN_BRIDGES))

static const struct chain {
  const char *table, *name;
  unsigned rules;
  bool at_end; /* they override only the chain's policy */
} all[] = {
    /* Docker refuses what comes from elsewhere to its bridges. */
    {"ip filter", "DOCKER-USER", FORWARD, false},
    {"ip6 filter", "DOCKER-USER", FORWARD, false},
    /* From version 28 it does so here too, and knows no trusted interfaces of networks that an older version has created. */
    {"ip raw", "PREROUTING", BIT(FROM_VXLAN) | BIT(TO_SLICE), false},
    {"ip6 raw", "PREROUTING", BIT(FROM_VXLAN) | BIT(TO_SLICE6), false},
    /* The same with the nftables backend of Docker 29. */
    {"ip docker-bridges", "filter-FORWARD", FORWARD, false},
    {"ip6 docker-bridges", "filter-FORWARD", FORWARD, false},
    {"ip docker-bridges", "raw-PREROUTING", BIT(FROM_VXLAN) | BIT(TO_SLICE), false},
    {"ip6 docker-bridges", "raw-PREROUTING", BIT(FROM_VXLAN) | BIT(TO_SLICE6), false},
    /* ufw, and whatever else uses iptables. */
    {"ip filter", "INPUT", INPUT, false},
    {"ip filter", "OUTPUT", OUTPUT, false},
    /* ufw forwards no IPv6, and Docker before version 27 does nothing about it. Later versions' rules stay in force. */
    {"ip6 filter", "FORWARD", VXLAN | BIT(FROM_BRIDGES), true},
    /* As named in the /etc/nftables.conf of Debian and Ubuntu. */
    {"inet filter", "input", INPUT, false},
    {"inet filter", "forward", FORWARD, false},
    {"inet filter", "output", OUTPUT, false},
};
#define CHAINS (sizeof all / sizeof *all)

struct match {
  char device[32];  /* "": the rule is not wanted */
  char address[80]; /* or what else the packet must have */
};

static struct match match_of(const struct host_chains *chains, enum rule rule) {
  struct match match = {0};
  const char *device = rule == FROM_VXLAN || rule == TO_VXLAN     ? chains->vxlan
                       : rule == FROM_TUNNEL || rule == TO_TUNNEL ? chains->tunnel
                                                                  : chains->bridges;
  if (*device && (rule < BETWEEN_BRIDGES || chains->has_sets))
    snprintf(match.device, sizeof match.device, "%s \"%.15s\" ", BIT(rule) & OUTPUT ? "oifname" : "iifname", device);
  if (rule == QUERIES) /* orca's table admits no other port of this address than 53 */
    snprintf(match.address, sizeof match.address, "ip daddr %.15s ", chains->own);
  if (rule == HAIRPIN)
    snprintf(match.address, sizeof match.address, "meta mark " HAIRPIN_MARK " ");
  if (rule == BETWEEN_BRIDGES)
    snprintf(match.address, sizeof match.address, "oifname \"%.15s\" ", device);
  if (rule == TO_SLICE)
    snprintf(match.address, sizeof match.address, "ip daddr %.19s ", chains->slice);
  if (rule == TO_SLICE6)
    snprintf(match.address, sizeof match.address, "ip6 daddr %.51s ", chains->slice6);
  return match;
}

/* Returns what follows the prefix; NULL: the text is NULL, or begins otherwise. */
static const char *after(const char *text, const char *prefix) {
  return text && strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* iptables may change the order of the matches when it saves and restores a rule. */
static bool is_rule(const char *line, const struct match *match) {
  const char *rest = after(after(line, match->device), match->address);
  if (!rest)
    rest = after(after(line, match->address), match->device);
  return after(rest, "counter accept") || after(rest, "counter packets 0 bytes 0 accept");
}

static const char *next_line(const char *line) {
  line += strcspn(line, "\n");
  return line + strspn(line, "\n\t ");
}

/* table: what follows "table " in its heading. Returns CHAINS for a chain that needs no rules. */
static size_t find_chain(const struct host_chains *chains, const char *table, const char *name) {
  size_t n = 0;
  while (n < CHAINS && !(after(after(table, all[n].table), " {") && after(after(name, all[n].name), " {")))
    n++;
  return !chains->v6 && after(table, "ip6 ") ? CHAINS : n;
}

/* Returns a bit for each chain that is listed, and sets one in found[chain] for each of its rules. */
static unsigned read_listing(const struct host_chains *chains, const char *listed, unsigned found[CHAINS]) {
  struct match matches[RULES];
  const char *table = NULL;
  size_t chain = CHAINS;
  unsigned existing = 0;
  for (enum rule rule = 0; rule < RULES; rule++)
    matches[rule] = match_of(chains, rule);
  for (const char *line = listed; *line; line = next_line(line)) {
    if (after(line, "table "))
      table = after(line, "table ");
    if (after(line, "chain "))
      chain = find_chain(chains, table, after(line, "chain "));
    if (chain == CHAINS)
      continue;
    existing |= BIT(chain);
    for (enum rule rule = 0; rule < RULES; rule++)
      if (!*matches[rule].device || is_rule(line, &matches[rule]))
        found[chain] |= BIT(rule);
  }
  return existing;
}

struct host_chains host_chains_of(const struct network_plan *plan) {
  struct host_chains chains = {.v6 = plan->v6, .has_sets = plan->has_sets};
  memcpy(chains.vxlan, plan->link.name, sizeof chains.vxlan);
  if (plan->encrypted)
    memcpy(chains.tunnel, plan->tunnel.name, sizeof chains.tunnel);
  network_bridge_pattern(overlay_node_slice(plan->subnet, plan->node), chains.bridges);
  overlay_print_address(overlay_node_address(plan->subnet, plan->node), chains.own);
  overlay_print(overlay_node_slice(plan->subnet, plan->node), chains.slice);
  memcpy(chains.slice6, plan->slice6, sizeof chains.slice6);
  return chains;
}

void host_chains_note_existing(struct host_chains *chains, const char *names) {
  unsigned found[CHAINS] = {0};
  chains->existing = read_listing(chains, names, found);
}

void host_chains_write_lists(const struct host_chains *chains, struct buf *to) {
  buf_add_str(to, HOST_CHAINS_LIST);
  for (size_t n = 0; n < CHAINS; n++)
    if (chains->existing & BIT(n))
      buf_printf(to, "list chain %s %s\n", all[n].table, all[n].name);
}

void host_chains_write_missing(const struct host_chains *chains, const char *listed, struct buf *to) {
  unsigned found[CHAINS] = {0}, existing = read_listing(chains, listed, found);
  for (size_t n = 0; n < CHAINS; n++)
    for (enum rule rule = 0; existing & BIT(n) && rule < RULES; rule++) {
      struct match match = match_of(chains, rule);
      if (all[n].rules & ~found[n] & BIT(rule))
        buf_printf(to, "%s rule %s %s %s%scounter accept\n", all[n].at_end ? "add" : "insert", all[n].table, all[n].name, match.device,
                   match.address);
    }
}
