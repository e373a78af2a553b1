#include "orca-agent/network/network.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/bridges.h"
#include "orca-agent/network/change_watch.h"
#include "orca-agent/network/checks.h"
#include "orca-agent/network/client_ip_rule.h"
#include "orca-agent/network/firewall.h"
#include "orca-agent/network/host_chains.h"
#include "orca-agent/network/nftables.h"
#include "orca-agent/network/rtnetlink.h"
#include "orca-agent/network/rules_reader.h"
#include "orca-agent/network/wireguard.h"
#include "orca-agent/node/faults.h"

#define BUILDERS_LINGER (30 * NS_PER_SEC) /* Docker ends the steps of a cancelled build after it has answered */
#define COMPARE_EVERY (10 * NS_PER_SEC)
#define COMPARE_AFTER_ERROR NS_PER_SEC
#define COMPARE_APART (100 * NS_PER_MS) /* after a first change at once: a container's start alone makes dozens */
#define CLIENT_IP_RETRY (30 * NS_PER_SEC)
#define CLIENT_IP_FAULT MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN /* shown, but without an effect on placement */
#define MAX_MESSAGE ((size_t)1 << 20)
#define MAX_RULES ((size_t)1 << 20)
#define MAX_COMMANDS 8192u

struct network {
  struct agent_context *agent;
  struct addresses *addresses;
  struct wireguard *wireguard;
  Node__Overlay *wanted; /* NULL: the masters want none, or none was received */
  bool api_is_open;
  struct rtnetlink *rtnetlink; /* this and the following: opened when they are first needed */
  struct change_watch watch;
  struct loop_timer compare;
  int64_t compared_at, read_at; /* read_at: when the rules were last compared */
  struct rules_reader reader;
  struct host_chains host_chains;
  bool host_chains_failed;
  int64_t client_ip_retry_at; /* after a failed insert of the client IP rule */
  struct checks *checks;
  bool rules_are_right; /* in the kernel, as they were made: not to be read again by the next comparison */
  struct kernel_state has;
  struct bridges bridges;
  struct buf rules;        /* the commands that made the table */
  struct buf rules_listed; /* the table as nft lists it since then */
  struct agent_overlay announced;
  bool was_set_up;
  struct network_builders builders;
  struct loop_timer builders_gone;
};

/* ---- the last message, on disk ---- */

static void saved_path(const struct network *network, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/overlay", files_dir(network->agent->files));
}

static void save(const struct network *network) {
  struct buf packed = BUF_INIT(MAX_MESSAGE);
  struct err err = {.msg = "too many nodes"};
  char path[PATH_MAX];
  saved_path(network, path);
  if ((network->wanted && pb_pack(&network->wanted->base, &packed) < 0) || file_write(path, packed.data, packed.len, 0600, &err) < 0)
    log_warn("failed to save private network peers: after a reboot, containers will wait for a master", "error", err.msg);
  buf_free(&packed);
}

static void load(struct network *network) {
  struct buf packed = BUF_INIT(MAX_MESSAGE);
  char path[PATH_MAX];
  struct err err = {0};
  saved_path(network, path);
  if (file_read(path, FILE_NO_LINK, &packed, &err) == 0 && packed.len)
    network->wanted = (Node__Overlay *)pb_unpack(&node__overlay__descriptor, packed.data, packed.len, &err);
  if (err.code != ERR_NONE && err.sys_errno != ENOENT)
    log_warn("failed to read the saved private network peers", "file", path, "error", err.msg);
  buf_free(&packed);
}

/* ---- rules ---- */

/* Writes our table, and with IPv6 the second one, to an empty buffer. Returns 1, or 0 when one does not exist. */
static int list_tables(const struct network *network, bool v6, struct buf *listed, struct err *err) {
  char table[FIREWALL_NAME_SIZE + 16] = "table ip ";
  struct buf second = BUF_INIT(MAX_RULES);
  firewall_name(network->agent->core->cluster_id, table + strlen(table));
  int exists = nftables_list(network->agent->bus, table, listed, err);
  if (exists <= 0 || !v6)
    return exists;
  strcpy(table, "table ip6 ");
  firewall_name(network->agent->core->cluster_id, table + strlen(table));
  exists = nftables_list(network->agent->bus, table, &second, err);
  buf_add(listed, second.data, second.len);
  buf_free(&second);
  return exists;
}

/* Removes the rule that drops connections until their address can be translated. */
static int disable_client_ip(struct network *network, const char *table, const struct err *cause, struct err *err) {
  AUTO_FREE char *text = xasprintf("services see a node's address instead of client IP addresses: %s", cause->msg);
  node_fault_set(network->agent, CLIENT_IP_FAULT, "", text, "check that the kernel has the module nft_nat; the agent retries automatically");
  network->client_ip_retry_at = loop_now(network->agent->loop) + CLIENT_IP_RETRY;

  AUTO_FREE char *command = xasprintf("flush chain ip %s " FIREWALL_CLIENT_CHAIN "\n", table);
  return nftables_run(network->agent->bus, command, err);
}

static bool client_ip_needs_repair(const struct network *network) {
  char table[FIREWALL_NAME_SIZE];
  firewall_name(network->agent->core->cluster_id, table);
  return loop_now(network->agent->loop) >= network->client_ip_retry_at && client_ip_rule_is_missing(table, FIREWALL_CLIENT_CHAIN);
}

static int load_rules(struct network *network, const char *rules, struct err *err) {
  if (nftables_run(network->agent->bus, rules, err) < 0)
    return -1;

  char table[FIREWALL_NAME_SIZE];
  firewall_name(network->agent->core->cluster_id, table);
  struct err cause;
  if (client_ip_rule_insert(table, FIREWALL_CLIENT_CHAIN, &cause) < 0)
    return disable_client_ip(network, table, &cause, err);

  network->client_ip_retry_at = 0;
  node_fault_clear(network->agent, CLIENT_IP_FAULT, NULL);
  return 0;
}

static int replace_rules(struct network *network, struct buf *rules, bool v6, struct err *err) {
  struct buf listed = BUF_INIT(MAX_RULES);
  int exists = load_rules(network, buf_str(rules), err) < 0 ? -1 : list_tables(network, v6, &listed, err);
  if (exists <= 0) {
    buf_free(&listed);
    return exists < 0 ? -1 : err_set(err, ERR_INTERNAL, "nft does not list the newly created rules");
  }
  buf_free(&network->rules_listed);
  buf_free(&network->rules);
  network->rules_listed = listed;
  network->rules = *rules;
  *rules = BUF_INIT(MAX_RULES);
  return 1;
}

/* Returns 1 when it was changed, 0 when it was right. */
static int compare_rules(struct network *network, const struct network_plan *plan, struct err *err) {
  const struct agent_context *agent = network->agent;
  struct buf rules = BUF_INIT(MAX_RULES), listed = BUF_INIT(MAX_RULES);
  firewall_write(plan, agent->core->cluster_id, &agent->daemon->config, network->api_is_open, &rules);
  bool same = network->rules_listed.len && strcmp(buf_str(&rules), buf_str(&network->rules)) == 0;
  int changed = 0;
  if (buf_failed(&rules))
    changed = err_set(err, ERR_MEMORY, "out of memory for firewall rules");
  else if (!same || client_ip_needs_repair(network))
    changed = replace_rules(network, &rules, plan->v6, err);
  else if (!network->rules_are_right && (changed = list_tables(network, plan->v6, &listed, err)) >= 0)
    changed = strcmp(buf_str(&listed), buf_str(&network->rules_listed)) == 0 ? 0 : replace_rules(network, &rules, plan->v6, err);
  buf_free(&rules);
  buf_free(&listed);
  return changed;
}

/* nft (1.0.6 to 1.1.3) finds only what the last of several `list` commands asks for, unless another command follows. This one changes nothing. */
static void end_lists(const char *table, struct buf *lists) {
  buf_printf(lists, "add table ip %s\n", table);
}

/* Returns 1 when rules were added, 0 when all were there. */
static int compare_host_chains(struct network *network, const struct network_plan *plan, struct err *err) {
  struct buf commands = BUF_INIT(MAX_COMMANDS), listed = BUF_INIT(MAX_RULES);
  char name[FIREWALL_NAME_SIZE];
  int changed = nftables_read(network->agent->bus, HOST_CHAINS_LIST, &listed, err);
  if (changed == 0) {
    network->host_chains = host_chains_find(plan, buf_str(&listed));
    firewall_name(network->agent->core->cluster_id, name);
    host_chains_write_lists(&network->host_chains, &commands);
    end_lists(name, &commands);
    buf_reset(&listed);
    changed = nftables_read(network->agent->bus, buf_str(&commands), &listed, err);
  }
  if (changed == 0) {
    buf_reset(&commands);
    host_chains_write_missing(&network->host_chains, buf_str(&listed), &commands);
    changed = !commands.len ? 0 : nftables_run(network->agent->bus, buf_str(&commands), err) < 0 ? -1 : 1;
  }
  buf_free(&commands);
  buf_free(&listed);
  return changed;
}

/* Returns whether rules were added. A failure does not end the set-up: these chains may drop nothing, and if they do, the checks find it. */
static bool repair_host_chains(struct network *network, const struct network_plan *plan) {
  struct err err;
  int changed = compare_host_chains(network, plan, &err);
  if (changed < 0 && !network->host_chains_failed)
    log_warn("Docker or host firewall rules may block the private network", "error", err.msg);
  network->host_chains_failed = changed < 0;
  return changed > 0;
}

/* Without the table, networks reach each other: after `nft flush ruleset` it is put back before anything is compared. */
static void restore_table(struct network *network) {
  char name[FIREWALL_NAME_SIZE];
  struct err err;
  firewall_name(network->agent->core->cluster_id, name);
  if (!network->announced.subnet.prefix || !nftables_lacks_chain(name, FIREWALL_CHAIN))
    return;
  if (load_rules(network, buf_str(&network->rules), &err) < 0)
    log_warn("the private network's firewall rules were removed and have not been restored yet", "error", err.msg);
  else
    log_info("private network repaired", "firewall", "restored");
}

/* ---- links and routes ---- */

static int change_link(struct network *network, const struct network_plan *plan, enum network_link_step step, int *ret_index, struct err *err) {
  struct kernel_link link = plan->link;
  const struct kernel_link *there = kernel_link_named(&network->has, link.name);
  if (there)
    link.index = there->index;
  int done = step == NETWORK_LINK_REPLACE ? rtnetlink_remove_link(network->rtnetlink, link.name, err) : 0;
  if (step == NETWORK_LINK_CHANGE)
    done = rtnetlink_change_link(network->rtnetlink, &link, err);
  else if (step != NETWORK_LINK_KEEP && done == 0)
    done = rtnetlink_create_link(network->rtnetlink, &link, err);
  *ret_index = link.index;
  return done;
}

/* Returns 1 when something was changed, 0 when all was right. */
static int compare_links(struct network *network, const struct network_plan *plan, struct err *err) {
  struct network_steps steps;
  uint32_t own = overlay_node_address(plan->subnet, plan->node);
  int index;
  network_plan_compare(plan, &network->has, &steps);
  if (change_link(network, plan, steps.link, &index, err) < 0)
    return -1;
  for (size_t n = 0; n < steps.remove_count; n++)
    if (rtnetlink_remove(network->rtnetlink, &steps.remove[n], err) < 0)
      return -1;
  for (size_t n = 0; n < steps.add_count; n++) {
    steps.add[n].link = index;
    if (rtnetlink_add(network->rtnetlink, &steps.add[n], own, err) < 0)
      return -1;
  }
  return steps.link != NETWORK_LINK_KEEP || steps.remove_count || steps.add_count;
}

/* ---- the comparison ---- */

static void compare_by(struct network *network, int64_t at) {
  if (!loop_timer_is_set(&network->compare) || network->compare.at > at)
    loop_timer_at(network->agent->loop, &network->compare, at);
}

static void on_kernel_change(void *arg) {
  struct network *network = arg;
  if (network->watch.rules_changed)
    restore_table(network);
  compare_by(network, network->compared_at + COMPARE_APART);
}

static int open_sockets(struct network *network, struct err *err) {
  if (network->rtnetlink)
    return 0;
  if (change_watch_open(&network->watch, network->agent->loop, on_kernel_change, network, err) == 0 && (network->rtnetlink = rtnetlink_open(err)))
    return 0;
  change_watch_close(&network->watch);
  return -1;
}

/* Makes the kernel's state the wanted one: rules first, so that no route exists without them. */
static int set_up(struct network *network, struct agent_overlay *ret, struct err *err) {
  const struct agent_context *agent = network->agent;
  struct network_plan plan;
  uint8_t v6[NETWORK_V6_SIZE];
  if (open_sockets(network, err) < 0)
    return -1;
  if (PB_GET(network->wanted, ipv6, false)) {
    network_v6(agent->core->cluster_id, 0, v6);
    rtnetlink_use_v6(network->rtnetlink, v6); /* up to the end of the process: what is not wanted any more is removed */
  }
  if (rtnetlink_read(network->rtnetlink, &network->has, err) < 0 ||
      network_plan_make(network->wanted, agent->core->node, agent->core->cluster_id, &network->has, &plan, err) < 0)
    return -1;
  if (!plan.member_count)
    return 0;
  plan.builders = network->builders;
  int rules = compare_rules(network, &plan, err);
  int tunnel = rules < 0 ? -1 : wireguard_set_up(network->wireguard, network->wanted, &plan, network->rtnetlink, &network->has, err);
  int links = tunnel < 0 ? -1 : compare_links(network, &plan, err);
  int bridges = links < 0 ? -1 : bridges_follow(&network->bridges, &network->has, network->rtnetlink, err);
  if (bridges < 0)
    return -1;
  bool chains = (rules || !network->rules_are_right) && repair_host_chains(network, &plan);
  if (rules || tunnel || links || bridges || chains)
    log_info(network->was_set_up ? "private network repaired" : "private network set up", "nodes", log_u64(plan.member_count), "firewall",
             rules ? "replaced" : NULL, "WireGuard", tunnel ? "changed" : NULL, "links", links ? "changed" : NULL, "bridges",
             bridges ? "restored" : NULL, "other_chains", chains ? "updated" : NULL);
  checks_set_up(network->checks, &plan, network->rtnetlink, &network->has);
  network->was_set_up = true;
  *ret = (struct agent_overlay){.subnet = plan.subnet, .node = plan.node, .mtu = plan.link.mtu, .v6 = plan.v6, .message = network->wanted};
  return 0;
}

static void announce(struct network *network, const struct agent_overlay *overlay) {
  struct agent_context *agent = network->agent;
  struct agent_overlay *before = &network->announced;
  if (strcmp(before->error, overlay->error) != 0) {
    if (overlay->error[0])
      log_error(overlay->subnet.prefix ? "failed to repair the private network" : "this node is not connected to the private network", "error",
                overlay->error);
    agent->report.node_dirty = true;
  }
  bool same = strcmp(before->error, overlay->error) == 0 && before->subnet.address == overlay->subnet.address &&
              before->subnet.prefix == overlay->subnet.prefix && before->node == overlay->node && before->mtu == overlay->mtu &&
              before->v6 == overlay->v6 && before->message == overlay->message;
  *before = *overlay;
  agent->node.overlay_error = before->error[0] ? before->error : NULL;
  if (!same)
    agent_event(agent, &(struct agent_event){.kind = AGENT_EV_OVERLAY, .overlay = before});
}

static void compare(struct network *network) {
  struct agent_overlay overlay = {0};
  struct err err;
  network->compared_at = loop_now(network->agent->loop);
  bool is_wanted = network->wanted && *PB_STR(network->wanted->subnet), failed = false;
  if (is_wanted) {
    failed = set_up(network, &overlay, &err) < 0;
    if (failed) {
      /* A repair that failed does not end what is set up: containers stay on their networks, and it is tried again. */
      if (network->announced.subnet.prefix && err.code != ERR_CONFLICT && err.code != ERR_INVALID) {
        overlay = network->announced;
        overlay.message = network->wanted;
      }
      if (err.sys_errno == EPERM)
        err_context(&err, "the agent needs CAP_NET_ADMIN, which orca-agent.service grants");
      text_format_elided(overlay.error, sizeof overlay.error, "%s", err.msg);
      pb_make_utf8(overlay.error);
    }
    compare_by(network, network->compared_at + (failed ? COMPARE_AFTER_ERROR : COMPARE_EVERY));
  }
  network->rules_are_right = false;
  checks_follow(network->checks, is_wanted ? network->wanted : NULL, &overlay, failed ? &err : NULL);
  announce(network, &overlay);
}

/* ---- the rules, read beside the loop ---- */

static void on_rules(void *arg, const char *rules) {
  struct network *network = arg;
  size_t len = network->rules_listed.len; /* the table comes first, then the others' chains */
  if (len && strncmp(rules, buf_str(&network->rules_listed), len) == 0) {
    struct buf missing = BUF_INIT(MAX_COMMANDS);
    host_chains_write_missing(&network->host_chains, rules + len, &missing);
    network->rules_are_right = !missing.len;
    buf_free(&missing);
  }
  compare(network);
}

/* Most changes that the kernel reports are Docker's, and nothing is to repair: so the loop waits for nft only after the rules were found wrong. */
static void on_timer(void *arg) {
  struct network *network = arg;
  int64_t now = loop_now(network->agent->loop);
  char name[FIREWALL_NAME_SIZE];
  struct buf lists = BUF_INIT(MAX_COMMANDS);
  struct err err;
  if (network->reader.nft.running) {
    compare_by(network, now + COMPARE_APART);
    return;
  }
  if (!network->announced.subnet.prefix || network->announced.error[0]) {
    compare(network);
    return;
  }
  if (!network->watch.rules_changed && now - network->read_at < COMPARE_EVERY) {
    network->rules_are_right = true;
    compare(network);
    return;
  }
  network->watch.rules_changed = false;
  network->read_at = network->compared_at = now;
  firewall_name(network->agent->core->cluster_id, name);
  buf_printf(&lists, "list table ip %s\n", name);
  if (network->announced.v6)
    buf_printf(&lists, "list table ip6 %s\n", name);
  host_chains_write_lists(&network->host_chains, &lists);
  end_lists(name, &lists);
  if (rules_reader_start(&network->reader, buf_str(&lists), &err) < 0)
    compare(network); /* reports why */
  buf_free(&lists);
}

/* ---- builds ---- */

int network_guard_builds(struct network *network, const char *bridge, bool v6, struct err *err) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  if (!network->wanted || !*PB_STR(network->wanted->subnet))
    return 0;
  if (!*bridge || strlen(bridge) >= sizeof network->builders.bridge || bridge[strspn(bridge, letters)])
    return err_set(err, ERR_UNAVAILABLE, "Docker's default network has no valid bridge name");
  loop_timer_cancel(network->agent->loop, &network->builders_gone);
  snprintf(network->builders.bridge, sizeof network->builders.bridge, "%s", bridge);
  network->builders.v6 |= v6;
  compare(network);
  return network->announced.error[0] ? err_set(err, ERR_UNAVAILABLE, "%s", network->announced.error) : 0;
}

static void on_builders_gone(void *arg) {
  struct network *network = arg;
  network->builders.bridge[0] = 0;
  compare(network);
}

void network_release_builds(struct network *network) {
  if (network->builders.bridge[0])
    loop_timer_in(network->agent->loop, &network->builders_gone, BUILDERS_LINGER);
}

/* ---- life ---- */

void network_desired(struct network *network, const Node__DesiredState *desired) {
  bool first = PB_GET(desired, full, false) && PB_GET(desired, part, 0) == 0;
  bool api_is_open = desired->cluster ? desired->cluster->n_api_listen > 0 : network->api_is_open;
  const Node__Overlay *overlay = desired->overlay;
  bool same =
      (!overlay && !first) || (!overlay && !network->wanted) || (overlay && network->wanted && pb_equal(&overlay->base, &network->wanted->base));
  if (same && api_is_open == network->api_is_open)
    return;
  network->api_is_open = api_is_open;
  Node__Overlay *before = NULL;
  if (!same) {
    before = network->wanted;
    network->wanted = overlay ? (Node__Overlay *)pb_clone(&overlay->base) : NULL;
    save(network);
  }
  compare(network);
  if (!same)
    addresses_follow(network->addresses, network->wanted);
  pb_free(before); /* until now the core has used it */
}

struct network *network_open(struct agent_context *agent, struct addresses *addresses, struct wireguard *wireguard) {
  struct network *network = xcalloc(1, sizeof *network);
  *network = (struct network){.agent = agent,
                              .addresses = addresses,
                              .wireguard = wireguard,
                              .checks = checks_open(agent),
                              .compare = {.cb = on_timer, .arg = network},
                              .builders_gone = {.cb = on_builders_gone, .arg = network},
                              .reader = {.loop = agent->loop, .done = on_rules, .arg = network},
                              .rules = BUF_INIT(MAX_RULES),
                              .rules_listed = BUF_INIT(MAX_RULES)};
  load(network);
  compare(network);
  addresses_follow(addresses, network->wanted);
  return network;
}

void network_close(struct network *network) {
  if (!network)
    return;
  loop_timer_cancel(network->agent->loop, &network->compare);
  loop_timer_cancel(network->agent->loop, &network->builders_gone);
  checks_close(network->checks);
  rules_reader_cancel(&network->reader);
  change_watch_close(&network->watch);
  rtnetlink_close(network->rtnetlink);
  kernel_state_fini(&network->has);
  bridges_fini(&network->bridges);
  buf_free(&network->rules);
  buf_free(&network->rules_listed);
  pb_free(network->wanted);
  free(network);
}
