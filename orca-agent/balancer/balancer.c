#include "orca-agent/balancer/balancer.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/background_file.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/log.h"
#include "common/overlay/local_network.h"
#include "orca-agent/balancer/balancer_rules.h"
#include "orca-agent/balancer/flows.h"
#include "orca-agent/balancer/resets.h"
#include "orca-agent/core/roles.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/network/change_watch.h"
#include "orca-agent/network/nftables.h"
#include "orca-agent/network/rtnetlink.h"
#include "orca-agent/node/faults.h"

#define RULES_MAX ((size_t)16 << 20)
#define SAVE_AFTER (200 * NS_PER_MS)
#define SAVE_ROLES_AFTER NS_PER_MS      /* after the kernel has them; a restarted agent must not lead to the former holder */
#define AGAIN NS_PER_SEC                /* after an error, and while no master answers */
#define ALONE_AFTER (3 * NS_PER_SEC)    /* until then the agent may not know its own instances yet */
#define REPLACE_EVERY (60 * NS_PER_SEC) /* reverts changes that a table summary does not show, such as a chain's policy */
#define FAULT_AFTER (10 * NS_PER_SEC)
#define PORTS_APART (100 * NS_PER_MS) /* a container's start alone makes dozens of changes */
#define VERIFY_APART (100 * NS_PER_MS)

struct update { /* of the kernel's rules */
  struct balancer_table table;
  struct balanced wanted;
  uint64_t version; /* of the targets */
  bool replaces;    /* the whole table */
};

struct balancer {
  struct agent_context *agent;
  struct gossip *gossip;
  balancer_ack_fn *ack;
  void *ack_arg;
  Node__ServiceTargets *targets; /* NULL: none were received */
  bool changed;                  /* since the last comparison */
  uint32_t broken_paths;         /* at the last one */
  uint32_t nodes;                /* likewise: balanced_nodes() */
  bool ack_is_due;
  struct nftables_call nft;
  struct update update; /* while nft runs */
  bool is_starting;     /* the kernel has no table for the saved targets yet */
  struct background_file saved;
  struct balancer_table table;   /* as in the kernel */
  struct balanced applied;       /* likewise */
  int64_t replaced_at;           /* 0: what the kernel has is not known */
  struct table_summary expected; /* of the table; all zeroes until the first verification after a write */
  int64_t verified_at;
  int64_t alone_since, failing_since; /* 0: it is not */
  struct loop_timer again, save, ports, verify;
  struct change_watch watch; /* while there is a range */
  bool watching;
  struct rtnetlink *rtnetlink;
  struct resets *resets;
  uint64_t roles_seq; /* the core's, at the last comparison */
  bool sweep_is_due;
  int64_t sweeps_from; /* targets from the disk may be outdated: they end no connections while a master may still answer */
};

/* ---- on disk ---- */

static void saved_path(const struct balancer *b, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/targets", files_dir(b->agent->files));
}

static void on_not_saved(void *arg, const struct err *err) {
  struct balancer *b = arg;
  log_warn("failed to save service addresses: after a reboot they are unavailable until a master is reachable", "error", err->msg);
  loop_timer_in(b->agent->loop, &b->save, REPLACE_EVERY);
}

static void save(void *arg) {
  struct balancer *b = arg;
  AUTO_BUF struct buf packed = BUF_INIT(RULES_MAX);
  if (pb_pack(&b->targets->base, &packed) < 0)
    on_not_saved(b, &(struct err){.msg = "too many service addresses"});
  else
    background_file_write(&b->saved, packed.data, packed.len);
}

static void load(struct balancer *b) {
  struct buf packed = BUF_INIT(RULES_MAX);
  struct err err = {0};
  char path[PATH_MAX];
  saved_path(b, path);
  background_file_init(&b->saved, b->agent->loop, path, on_not_saved, b);
  if (file_read(path, FILE_NO_LINK, &packed, &err) == 0)
    b->targets = (Node__ServiceTargets *)pb_unpack(&node__service_targets__descriptor, packed.data, packed.len, &err);
  if (err.code != ERR_NONE && err.sys_errno != ENOENT)
    log_warn("failed to read the saved service addresses", "file", path, "error", err.msg);
  buf_free(&packed);
}

/* ---- a container that is led to itself ---- */

/* Where bridges pass packets through netfilter, a translated one goes back to the port that it came from, which has to allow that. */
static int allow_hairpins(struct balancer *b, struct err *err) {
  struct kernel_state has = {0};
  if (!b->rtnetlink && !(b->rtnetlink = rtnetlink_open(err)))
    return -1;
  int rc = rtnetlink_read(b->rtnetlink, &has, err);
  for (size_t n = 0; rc == 0 && n < has.link_count; n++) {
    const struct kernel_link *port = &has.links[n], *bridge = port->master && !port->hairpin ? kernel_link_at(&has, port->master) : NULL;
    if (bridge && fnmatch(b->table.bridges, bridge->name, 0) == 0)
      rc = rtnetlink_set_hairpin(b->rtnetlink, port->index, err);
  }
  kernel_state_fini(&has);
  return rc;
}

static void on_ports(void *arg) {
  struct balancer *b = arg;
  struct err err;
  if (allow_hairpins(b, &err) < 0)
    log_warn("containers may be unable to reach themselves by their service name", "error", err.msg);
}

/* ---- external changes ---- */

static struct table_summary summarize_applied(const struct balancer *b) {
  AUTO_BUF struct buf commands = BUF_INIT(RULES_MAX);
  balancer_write_all(&b->table, &b->applied, &commands);
  return table_summary_of(buf_str(&commands));
}

static void on_verify(void *arg) {
  struct balancer *b = arg;
  if (nftables_is_busy(&b->nft)) {
    b->watch.rules_changed = true; /* on_loaded() schedules the verification again */
    return;
  }

  /* A transaction that interrupts the read also schedules the next verification. */
  struct table_summary found;
  b->verified_at = loop_now(b->agent->loop);
  if (!b->replaced_at || !nftables_summarize(b->table.name, BALANCER_MAP, &found))
    return;

  if (!b->expected.rules)
    b->expected = summarize_applied(b);
  if (table_summary_matches(&b->expected, &found)) {
    b->expected = found;
    return;
  }

  log_info("repairing service address routing", "table", b->table.name);
  b->replaced_at = 0;
  b->changed |= !b->failing_since;
}

static void on_kernel_change(void *arg) {
  struct balancer *b = arg;
  if (nftables_is_busy(&b->nft)) /* on_loaded() calls this again */
    return;

  if (b->watch.rules_changed && !loop_timer_is_set(&b->verify))
    loop_timer_at(b->agent->loop, &b->verify, b->verified_at + VERIFY_APART);
  if (b->watch.links_changed && !loop_timer_is_set(&b->ports))
    loop_timer_in(b->agent->loop, &b->ports, PORTS_APART);
  b->watch.rules_changed = b->watch.links_changed = false;
}

static int watch_kernel(struct balancer *b, bool wanted, struct err *err) {
  if (b->watching && !wanted) {
    change_watch_close(&b->watch);
    loop_timer_cancel(b->agent->loop, &b->ports);
    loop_timer_cancel(b->agent->loop, &b->verify);
  }
  if (!b->watching && wanted && change_watch_open(&b->watch, b->agent->loop, on_kernel_change, b, err) < 0)
    return -1;
  b->watching = wanted;
  return 0;
}

/* ---- the rules ---- */

/* Without bridges: the node's containers ask Docker for names, and get no addresses of services. */
static struct balancer_table table_of(const struct agent_context *agent) {
  struct balancer_table table = {.masquerades = agent->daemon->config.local_dns};
  const struct agent_overlay *overlay = &agent->core->overlay;
  if (table.masquerades) { /* the machine may be several nodes */
    snprintf(table.name, sizeof table.name, "orca-%.8s-svc-%08x", agent->core->cluster_id,
             crypto_crc32c(0, agent->core->node, strlen(agent->core->node)));
    local_bridge_pattern(agent->core->cluster_id, table.bridges);
    return table;
  }
  snprintf(table.name, sizeof table.name, "orca-%.8s-svc", agent->core->cluster_id);
  if (overlay->subnet.prefix)
    network_bridge_pattern(overlay_node_slice(overlay->subnet, overlay->node), table.bridges);
  return table;
}

static bool path_is_broken(const Model__NodeFault *fault) {
  return fault->kind == MODEL__NODE_FAULT_KIND__FAULT_PATH;
}

/* Changes when the nodes change that this one does not reach. */
static uint32_t broken_paths(const Model__NodeStatus *node) {
  uint32_t sum = 0;
  for (size_t n = 0; n < node->n_faults; n++)
    if (path_is_broken(node->faults[n]))
      sum = crypto_crc32c(sum, PB_STR(node->faults[n]->peer), strlen(PB_STR(node->faults[n]->peer)) + 1);
  return sum;
}

static bool is_down(void *arg, const Model__Endpoint *endpoint) {
  const struct balancer *b = arg;
  const struct agent_context *agent = b->agent;
  for (size_t n = 0; n < agent->node.n_faults; n++)
    if (path_is_broken(agent->node.faults[n]) && strcmp(PB_STR(agent->node.faults[n]->peer), PB_STR(endpoint->node)) == 0)
      return true;
  if (!b->alone_since || loop_now(agent->loop) - b->alone_since < ALONE_AFTER)
    return false;
  if (strcmp(PB_STR(endpoint->node), agent->core->node) != 0)
    return gossip_has_failed(b->gossip, PB_STR(endpoint->node));
  const struct agent_instance *i = agent_core_find(agent->core, PB_STR(endpoint->instance));
  return agent->core->docker == AGENT_DOCKER_UP && !(i && i->ready);
}

/* Nodes that only the masters do not reach keep their endpoints. A member need not be ready. */
static bool is_gone(void *arg, const Model__Endpoint *endpoint) {
  const struct balancer *b = arg;
  const struct agent_context *agent = b->agent;
  const char *node = PB_STR(endpoint->node);
  bool alone = b->alone_since && loop_now(agent->loop) - b->alone_since >= ALONE_AFTER;
  if (strcmp(node, agent->core->node) != 0)
    return endpoint->unreachable ? !gossip_answers(b->gossip, node) : alone && gossip_has_failed(b->gossip, node);
  const struct agent_instance *i = agent_core_find(agent->core, PB_STR(endpoint->instance));
  return alone && agent->core->docker == AGENT_DOCKER_UP &&
         !(i && (i->phase == MODEL__PHASE__PHASE_RUNNING || i->phase == MODEL__PHASE__PHASE_STOPPING));
}

/* The node knows first what its own instances have lost. */
static bool lacks_role(void *arg, const Model__Endpoint *endpoint, const char *role) {
  const struct balancer *b = arg;
  const struct agent_context *agent = b->agent;
  if (strcmp(PB_STR(endpoint->node), agent->core->node) != 0)
    return is_down(arg, endpoint);
  const struct agent_instance *i = agent_core_find(agent->core, PB_STR(endpoint->instance));
  bool alone = b->alone_since && loop_now(agent->loop) - b->alone_since >= ALONE_AFTER;
  if (alone && agent->core->docker == AGENT_DOCKER_UP && agent_core_all_inspected(agent->core))
    return !i || !agent_has_role(i, role);
  return i && agent_lacks_role(i, role);
}

struct change {
  const struct balanced *before, *now;
};

static bool has_left(void *arg, const struct flow *flow) {
  const struct change *c = arg;
  uint32_t address = flow->service.address, endpoint = flow->endpoint.address;
  return balanced_leads(c->before, address, endpoint) ? !balanced_leads(c->now, address, endpoint)
                                                      : balanced_ends(c->before, c->now, address, endpoint);
}

static int end_flows(struct balancer *b, const struct balanced *wanted, struct err *err) {
  struct err why;
  b->sweep_is_due |= balanced_roles_moved(&b->applied, wanted) || balanced_replaces(&b->applied, wanted);
  bool sweeps = b->sweep_is_due && loop_now(b->agent->loop) >= b->sweeps_from;
  int rc = sweeps ? resets_sweep(b->resets, &b->applied, wanted, err) : 0;
  b->sweep_is_due &= !sweeps || rc < 0;
  if ((sweeps || balanced_has_lost(&b->applied, wanted)) && flows_forget(IPPROTO_UDP, has_left, &(struct change){&b->applied, wanted}, &why) < 0)
    log_warn("UDP traffic may still be routed to removed instances", "error", why.msg);
  return rc;
}

/* The node's slice contains its containers and its proxy. Without a private network there are no other machines. */
static void probe_flows(struct balancer *b, const struct balanced *wanted) {
  const struct agent_overlay *overlay = &b->agent->core->overlay;
  struct err err;
  if (overlay->subnet.prefix && resets_probe(b->resets, &b->applied, wanted, overlay_node_slice(overlay->subnet, overlay->node), &err) < 0)
    log_warn("idle connections to restarted instances may not be reset", "error", err.msg);
}

static void report(struct balancer *b, const struct err *error) {
  int64_t now = loop_now(b->agent->loop);
  char text[400];
  b->ack_is_due |= (error != NULL) != (b->failing_since != 0);
  if (!error) {
    b->failing_since = 0;
    node_fault_clear(b->agent, MODEL__NODE_FAULT_KIND__FAULT_BALANCING, NULL);
  } else if (!b->failing_since) {
    b->failing_since = now;
    log_error("failed to update service address routing", "error", error->msg);
  } else if (now - b->failing_since >= FAULT_AFTER) {
    snprintf(text, sizeof text, "service address routing is out of date: %.255s", error->msg);
    pb_make_utf8(text);
    node_fault_set(b->agent, MODEL__NODE_FAULT_KIND__FAULT_BALANCING, "", text,
                   "fix the error, or set [overlay] service_addresses = false in cluster.toml");
  }
}

/* Masters stop an instance once every node has acknowledged a version without it, so the version must be in the kernel. */
static void acknowledge(struct balancer *b, uint64_t version) {
  if (!b->ack_is_due)
    return;

  bool sent = b->ack(b->ack_arg, b->failing_since || !b->targets->range ? 0 : version);
  b->ack_is_due = !sent || version != b->targets->version;
  if (!sent)
    loop_timer_in(b->agent->loop, &b->again, AGAIN);
}

static int finish_update(struct balancer *b, struct err *err) {
  struct update *update = &b->update;
  if (update->replaces)
    b->replaced_at = loop_now(b->agent->loop);
  if (update->replaces && update->wanted.range.prefix)
    loop_timer_in(b->agent->loop, &b->ports, 0);

  int rc = end_flows(b, &update->wanted, err);
  probe_flows(b, &update->wanted);
  balanced_fini(&b->applied);
  b->applied = update->wanted;
  update->wanted = (struct balanced){0};
  return rc;
}

/* why: NULL when the kernel has the update's rules. */
static void end_update(struct balancer *b, const struct err *why) {
  struct err err;
  if (why)
    b->replaced_at = 0;
  else if (finish_update(b, &err) < 0)
    why = &err;

  report(b, why);
  balanced_fini(&b->update.wanted);
  b->table = b->update.table;
  b->is_starting = false;

  bool has_range = b->applied.range.prefix != 0;
  if (b->failing_since || (has_range && (b->alone_since || b->applied.has_doubts)))
    loop_timer_in(b->agent->loop, &b->again, AGAIN);
  else if (has_range)
    loop_timer_at(b->agent->loop, &b->again, b->replaced_at + REPLACE_EVERY);

  acknowledge(b, b->update.version);
}

static void on_loaded(void *arg, const char *output, const struct err *err) {
  struct balancer *b = arg;
  (void)output;
  b->expected = (struct table_summary){0};
  end_update(b, err);
  on_kernel_change(b);
}

static bool must_replace(const struct balancer *b, const struct update *update) {
  if (!b->replaced_at || loop_now(b->agent->loop) - b->replaced_at >= REPLACE_EVERY)
    return true;

  struct overlay_range range = update->wanted.range;
  return strcmp(update->table.bridges, b->table.bridges) != 0 || range.address != b->applied.range.address || range.prefix != b->applied.range.prefix;
}

static void begin_update(struct balancer *b, const struct balancer_table *table) {
  struct update *update = &b->update;
  const struct balanced_view view = {b->agent->core->overlay.subnet, is_down, b, is_gone, lacks_role, b->nodes};
  *update = (struct update){.table = *table, .version = b->targets->version};
  balanced_make(*table->bridges ? b->targets : NULL, &view, &update->wanted);
  update->replaces = must_replace(b, update);

  struct err err;
  if (watch_kernel(b, update->wanted.range.prefix != 0, &err) < 0) {
    end_update(b, &err);
    return;
  }

  AUTO_BUF struct buf commands = BUF_INIT(RULES_MAX);
  if (!update->replaces)
    balancer_write_changes(table, &b->applied, &update->wanted, &commands);
  else if (update->wanted.range.prefix || !nftables_lacks_chain(table->name, BALANCER_CHAIN))
    balancer_write_all(table, &update->wanted, &commands);

  if (buf_failed(&commands))
    end_update(b, &(struct err){.code = ERR_MEMORY, .msg = "out of memory for firewall rules"});
  else if (commands.len)
    nftables_run(&b->nft, b->agent->loop, buf_str(&commands), on_loaded, b);
  else
    end_update(b, NULL);
}

void balancer_follow(struct balancer *b) {
  if (!b->targets || (!b->targets->range && !b->changed && !b->ack_is_due))
    return;
  if (nftables_is_busy(&b->nft) || b->agent->core->overlay.pending)
    return;

  struct balancer_table table = table_of(b->agent);
  uint32_t paths = broken_paths(&b->agent->node);
  uint32_t nodes = balanced_nodes(b->agent->core->overlay.message);
  bool has_same_peers = paths == b->broken_paths && nodes == b->nodes;
  if (!b->changed && b->roles_seq == b->agent->core->roles_seq && has_same_peers && strcmp(table.bridges, b->table.bridges) == 0) {
    acknowledge(b, b->targets->version);
    return;
  }

  b->changed = false;
  b->broken_paths = paths;
  b->nodes = nodes;
  b->roles_seq = b->agent->core->roles_seq;
  begin_update(b, &table);
}

bool balancer_is_pending(const struct balancer *b) {
  return b->is_starting;
}

static void on_again(void *arg) {
  ((struct balancer *)arg)->changed = true; /* the round ends with balancer_follow() */
}

/* ---- what the agent calls ---- */

void balancer_take(struct balancer *b, const Node__ServiceTargets *message) {
  bool changed = targets_apply(&b->targets, message);
  b->ack_is_due |= changed || b->targets->range;
  b->changed |= changed || b->sweep_is_due;
  b->sweeps_from = 0;
  int64_t delay = targets_have_roles(message) ? SAVE_ROLES_AFTER : SAVE_AFTER;
  if (changed && (!loop_timer_is_set(&b->save) || b->save.at > loop_now(b->agent->loop) + delay))
    loop_timer_in(b->agent->loop, &b->save, delay);
}

void balancer_set_alone(struct balancer *b, bool alone) {
  b->alone_since = alone ? loop_now(b->agent->loop) : 0;
  b->changed |= b->targets && b->targets->range;
}

bool balancer_has_service(const struct balancer *b, const char *project, const char *name) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  return b->targets && targets_have(b->targets, id);
}

struct balancer *balancer_open(struct agent_context *agent, struct gossip *gossip, balancer_ack_fn *ack, void *arg) {
  struct balancer *b = xcalloc(1, sizeof *b);
  *b = (struct balancer){.agent = agent,
                         .gossip = gossip,
                         .ack = ack,
                         .ack_arg = arg,
                         .again = {.cb = on_again, .arg = b},
                         .save = {.cb = save, .arg = b},
                         .ports = {.cb = on_ports, .arg = b},
                         .verify = {.cb = on_verify, .arg = b}};
  b->resets = resets_new(agent->loop);
  b->sweeps_from = loop_now(agent->loop) + ALONE_AFTER;
  load(b);
  balancer_set_alone(b, true);

  b->is_starting = b->targets && b->targets->range && !nftables_has_chain(table_of(agent).name, BALANCER_CHAIN);
  balancer_follow(b);
  return b;
}

void balancer_close(struct balancer *b) {
  if (!b)
    return;
  if (loop_timer_is_set(&b->save))
    save(b);
  background_file_fini(&b->saved);
  nftables_cancel(&b->nft);
  balanced_fini(&b->update.wanted);
  loop_timer_cancel(b->agent->loop, &b->save);
  loop_timer_cancel(b->agent->loop, &b->again);
  loop_timer_cancel(b->agent->loop, &b->ports);
  loop_timer_cancel(b->agent->loop, &b->verify);
  if (b->watching)
    change_watch_close(&b->watch);
  rtnetlink_close(b->rtnetlink);
  resets_free(b->resets);
  balanced_fini(&b->applied);
  pb_free(b->targets);
  free(b);
}

bool balancer_has_addresses(const struct balancer *b) {
  return b->targets && b->targets->range && !b->targets->only_further_names;
}
