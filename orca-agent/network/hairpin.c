#include "orca-agent/network/hairpin.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-agent/core/core.h"
#include "orca-agent/network/device_names.h"
#include "orca-agent/network/nftables.h"

#define CHAIN "input"
#define RULES_MAX ((size_t)4 << 20)
#define CHECK_EVERY (5 * NS_PER_SEC)

struct hairpin {
  struct loop *loop;
  const struct agent_core *core;
  const char *address;
  char table[32];
  char *rules; /* in the kernel, or being loaded; NULL: unknown */
  struct table_summary expected;
  struct nftables_call nft;
  struct loop_timer check;
};

static void write_ports(const struct hairpin *h, const Model__ServiceSpec *spec, struct buf *to) {
  char bridges[NETWORK_DEVICE_SIZE];
  network_bridge_pattern(overlay_node_slice(h->core->overlay.subnet, h->core->overlay.node), bridges);

  Model__PortMap port;
  for (size_t n = 0; spec_node_port(spec, n, &port); n++) {
    const char *address = port.address ? port.address : h->address;
    if (address[strspn(address, "0123456789.")])
      continue;

    buf_printf(to, "    iifname \"%s\" ", bridges);
    if (strcmp(address, "0.0.0.0") != 0)
      buf_printf(to, "ip daddr %s ", address);
    buf_printf(to, "%s dport %u", port.protocol == MODEL__PROTOCOL__UDP ? "udp" : "tcp", port.host_port);
    if (port.count > 1)
      buf_printf(to, "-%u", port.host_port + port.count - 1);
    buf_add_str(to, " meta mark set " HAIRPIN_MARK "\n");
  }
}

static void write_rules(const struct hairpin *h, struct buf *to) {
  for (size_t n = 0; n < h->core->count; n++) {
    const struct agent_instance *instance = h->core->instances[n];
    const Model__ServiceSpec *spec = agent_instance_spec(instance);
    if (spec && instance->c.state == AGENT_C_RUNNING && strcmp(PB_STR(spec->network), "host") != 0 && !*instance->sidecar)
      write_ports(h, spec, to);
  }
}

static void report_failure(struct hairpin *h, const char *error) {
  log_warn("containers may be unable to reach this node's published ports", "error", error);
  free(TAKE(h->rules));
}

static void on_loaded(void *arg, const char *output, const struct err *err) {
  (void)output;
  if (err)
    report_failure(arg, err->msg);
  else
    hairpin_follow(arg);
}

static void load_table(struct hairpin *h) {
  char bridges[NETWORK_DEVICE_SIZE], subnet[20];
  network_bridge_pattern(overlay_node_slice(h->core->overlay.subnet, h->core->overlay.node), bridges);
  overlay_print(h->core->overlay.subnet, subnet);

  AUTO_FREE char *table = xasprintf("table ip %s {\n"
                                    "  chain " CHAIN " {\n    type filter hook input priority filter - 5; policy accept;\n%s  }\n"
                                    "  chain forward {\n    type filter hook forward priority filter - 5; policy accept;\n"
                                    "    iifname \"%s\" oifname \"%s\" ct status dnat ct original ip daddr != %s meta mark set " HAIRPIN_MARK "\n"
                                    "  }\n}\n",
                                    h->table, h->rules, bridges, bridges, subnet);
  AUTO_FREE char *commands = xasprintf("add table ip %s\ndelete table ip %s\n%s", h->table, h->table, *h->rules ? table : "");

  h->expected = table_summary_of(commands);
  nftables_run(&h->nft, h->loop, commands, on_loaded, h);
}

void hairpin_follow(struct hairpin *h) {
  if (!h || nftables_is_busy(&h->nft) || !h->core->have_desired || !h->core->overlay.subnet.prefix)
    return;

  AUTO_BUF struct buf rules = BUF_INIT(RULES_MAX);
  write_rules(h, &rules);
  if (buf_failed(&rules)) {
    report_failure(h, "too many ports");
    return;
  }
  if (h->rules && strcmp(h->rules, buf_str(&rules)) == 0)
    return;

  free(h->rules);
  h->rules = xstrdup(buf_str(&rules));
  if (rules.len || !nftables_lacks_chain(h->table, CHAIN))
    load_table(h);
}

static bool was_modified(const struct hairpin *h) {
  struct table_summary found;
  return nftables_summarize(h->table, NULL, &found) && !table_summary_matches(&h->expected, &found);
}

/* Retries after a failure, and restores rules that another program has deleted. */
static void on_check(void *arg) {
  struct hairpin *h = arg;
  if (h->rules && *h->rules && !nftables_is_busy(&h->nft) && was_modified(h))
    free(TAKE(h->rules));

  hairpin_follow(h);
  loop_timer_in(h->loop, &h->check, CHECK_EVERY);
}

struct hairpin *hairpin_open(struct loop *loop, const struct agent_core *core, const char *address) {
  struct hairpin *h = xmalloc(sizeof *h);
  *h = (struct hairpin){.loop = loop, .core = core, .address = address, .check = {.cb = on_check, .arg = h}};
  snprintf(h->table, sizeof h->table, "orca-%.8s-ports", core->cluster_id);

  loop_timer_in(loop, &h->check, CHECK_EVERY);
  return h;
}

void hairpin_close(struct hairpin *h) {
  if (!h)
    return;

  loop_timer_cancel(h->loop, &h->check);
  nftables_cancel(&h->nft);
  free(h->rules);
  free(h);
}
