#include "orca-agent/network/network.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/background_file.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/bridges.h"
#include "orca-agent/network/change_watch.h"
#include "orca-agent/network/checks.h"
#include "orca-agent/network/firewall_sync.h"
#include "orca-agent/network/rtnetlink.h"
#include "orca-agent/network/wireguard.h"

#define BUILDERS_LINGER (30 * NS_PER_SEC) /* Docker ends the steps of a cancelled build after it has answered */
#define COMPARE_EVERY (10 * NS_PER_SEC)
#define COMPARE_AFTER_ERROR NS_PER_SEC
#define COMPARE_APART (100 * NS_PER_MS) /* after a first change at once: a container's start alone makes dozens */
#define MAX_MESSAGE ((size_t)1 << 20)

struct network {
  struct agent_context *agent;
  struct addresses *addresses;
  struct wireguard *wireguard;
  Node__Overlay *wanted;   /* NULL: the masters want none, or none was received */
  Node__Overlay *previous; /* which the core and the checks use until `wanted` is set up; NULL: they have `wanted` */
  struct background_file saved;
  bool api_is_open;

  struct rtnetlink *rtnetlink; /* this and the following: opened when they are first needed */
  struct change_watch watch;
  struct loop_timer compare;
  int64_t compared_at, read_at; /* read_at: when the rules were last compared */
  struct firewall_sync *firewall;
  struct checks *checks;
  struct kernel_state has;
  struct bridges bridges;

  bool resumes;    /* the first comparison finds the table of an earlier process, which protects the containers meanwhile */
  bool is_waiting; /* the last comparison has not ended, because nft is running or WireGuard is busy */
  bool was_set_up;
  struct agent_overlay announced;

  struct network_builders builders;
  struct loop_timer builders_gone;
  network_guard_fn *guarded; /* NULL: no build waits */
  void *guarded_arg;
};

/* ---- the last message, on disk ---- */

static void saved_path(const struct network *network, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/overlay", files_dir(network->agent->files));
}

static void on_not_saved(void *arg, const struct err *err) {
  (void)arg;
  log_warn("failed to save private network peers: after a reboot, containers will wait for a master", "error", err->msg);
}

static void save(struct network *network) {
  AUTO_BUF struct buf packed = BUF_INIT(MAX_MESSAGE);
  if (network->wanted && pb_pack(&network->wanted->base, &packed) < 0)
    on_not_saved(network, &(struct err){.msg = "too many nodes"});
  else
    background_file_write(&network->saved, packed.data, packed.len);
}

static void load(struct network *network) {
  struct buf packed = BUF_INIT(MAX_MESSAGE);
  char path[PATH_MAX];
  struct err err = {0};
  saved_path(network, path);
  background_file_init(&network->saved, network->agent->loop, path, on_not_saved, network);
  if (file_read(path, FILE_NO_LINK, &packed, &err) == 0 && packed.len)
    network->wanted = (Node__Overlay *)pb_unpack(&node__overlay__descriptor, packed.data, packed.len, &err);
  if (err.code != ERR_NONE && err.sys_errno != ENOENT)
    log_warn("failed to read the saved private network peers", "file", path, "error", err.msg);
  buf_free(&packed);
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
    firewall_sync_restore(network->firewall);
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

static int make_plan(struct network *network, struct network_plan *ret, struct err *err) {
  const struct agent_core *core = network->agent->core;
  if (open_sockets(network, err) < 0)
    return -1;

  if (PB_GET(network->wanted, ipv6, false)) {
    uint8_t v6[NETWORK_V6_SIZE];
    network_v6(core->cluster_id, 0, v6);
    rtnetlink_use_v6(network->rtnetlink, v6); /* up to the end of the process: what is not wanted any more is removed */
  }

  if (rtnetlink_read(network->rtnetlink, &network->has, err) < 0)
    return -1;
  if (network_plan_make(network->wanted, core->node, core->cluster_id, &network->has, ret, err) < 0)
    return -1;

  ret->builders = network->builders;
  return 0;
}

/* Makes the kernel's state the wanted one: rules first, so that no route exists without them. Sets is_waiting if it has to be called again. */
static int set_up(struct network *network, struct agent_overlay *ret, struct err *err) {
  struct network_plan plan;
  if (make_plan(network, &plan, err) < 0)
    return -1;
  if (!plan.member_count)
    return 0;

  int has_rules = firewall_sync_ensure(network->firewall, &plan, network->api_is_open, err);
  if (has_rules < 0)
    return -1;
  network->is_waiting = !has_rules && !network->resumes;
  if (network->is_waiting)
    return 0;

  int tunnel = wireguard_set_up(network->wireguard, network->wanted, &plan, network->rtnetlink, &network->has, err);
  if (tunnel < 0)
    return -1;
  bool resumes_tunnel = network->resumes && kernel_link_named(&network->has, plan.tunnel.name);
  network->is_waiting = wireguard_is_busy(network->wireguard) && !resumes_tunnel;
  if (network->is_waiting)
    return 0;

  int links = compare_links(network, &plan, err);
  if (links < 0)
    return -1;
  int bridges = bridges_follow(&network->bridges, &network->has, network->rtnetlink, err);
  if (bridges < 0)
    return -1;

  if (!network->was_set_up || tunnel || links || bridges)
    log_info(network->was_set_up ? "private network repaired" : "private network set up", "nodes", log_u64(plan.member_count), "WireGuard",
             tunnel ? "changed" : NULL, "links", links ? "changed" : NULL, "bridges", bridges ? "restored" : NULL);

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
              before->v6 == overlay->v6 && before->pending == overlay->pending && before->message == overlay->message;
  *before = *overlay;
  agent->node.overlay_error = before->error[0] ? before->error : NULL;
  if (!same)
    agent_event(agent, &(struct agent_event){.kind = AGENT_EV_OVERLAY, .overlay = before});
}

/* Containers that are created meanwhile must not get a network outside the private one. After a failure they may, as that is what the node has. */
static void announce_wait(struct network *network) {
  if (!network->announced.subnet.prefix && !network->announced.error[0])
    announce(network, &(struct agent_overlay){.pending = true});
}

static void describe_failure(const struct network *network, struct err *err, struct agent_overlay *ret) {
  /* A repair that failed does not end what is set up: containers stay on their networks, and it is tried again. */
  if (network->announced.subnet.prefix && err->code != ERR_CONFLICT && err->code != ERR_INVALID) {
    *ret = network->announced;
    ret->message = network->wanted;
  }

  if (err->sys_errno == EPERM)
    err_context(err, "the agent needs CAP_NET_ADMIN, which orca-agent.service grants");
  text_format_elided(ret->error, sizeof ret->error, "%s", err->msg);
  pb_make_utf8(ret->error);
}

static int guard_result(const struct network *network, struct err *err) {
  return network->announced.error[0] ? err_set(err, ERR_UNAVAILABLE, "%s", network->announced.error) : 0;
}

static void wake_build(struct network *network) {
  network_guard_fn *guarded = network->guarded;
  if (!guarded)
    return;

  struct err err;
  network->guarded = NULL;
  guarded(network->guarded_arg, guard_result(network, &err) < 0 ? &err : NULL);
}

static void compare(struct network *network) {
  struct agent_overlay overlay = {0};
  struct err err;
  network->compared_at = loop_now(network->agent->loop);
  network->is_waiting = false;

  bool is_wanted = network->wanted && *PB_STR(network->wanted->subnet);
  bool failed = is_wanted && set_up(network, &overlay, &err) < 0;
  if (is_wanted)
    compare_by(network, network->compared_at + (failed ? COMPARE_AFTER_ERROR : COMPARE_EVERY));
  if (network->is_waiting) {
    announce_wait(network);
    return;
  }

  if (failed)
    describe_failure(network, &err, &overlay);
  checks_follow(network->checks, is_wanted ? network->wanted : NULL, &overlay, failed ? &err : NULL);
  announce(network, &overlay);
  pb_free(TAKE(network->previous));
  wake_build(network);
}

static void on_program_ended(void *arg) {
  compare(arg);
}

/* Most changes that the kernel reports are Docker's, and nothing is to repair. */
static void on_timer(void *arg) {
  struct network *network = arg;
  int64_t now = loop_now(network->agent->loop);

  bool check_is_due = network->announced.subnet.prefix && (network->watch.rules_changed || now - network->read_at >= COMPARE_EVERY);
  if (check_is_due && firewall_sync_check(network->firewall)) {
    network->watch.rules_changed = false;
    network->read_at = now;
  } else if (check_is_due) {
    compare_by(network, now + COMPARE_APART);
    return;
  }

  compare(network);
}

/* ---- builds ---- */

int network_guard_builds(struct network *network, const char *bridge, bool v6, network_guard_fn *guarded, void *arg, struct err *err) {
  static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  if (!network->wanted || !*PB_STR(network->wanted->subnet))
    return 0;
  if (!*bridge || strlen(bridge) >= sizeof network->builders.bridge || bridge[strspn(bridge, letters)])
    return err_set(err, ERR_UNAVAILABLE, "Docker's default network has no valid bridge name");
  loop_timer_cancel(network->agent->loop, &network->builders_gone);
  snprintf(network->builders.bridge, sizeof network->builders.bridge, "%s", bridge);
  network->builders.v6 |= v6;
  compare(network);
  if (!network->is_waiting)
    return guard_result(network, err);

  network->guarded = guarded;
  network->guarded_arg = arg;
  return 1;
}

static void on_builders_gone(void *arg) {
  struct network *network = arg;
  network->builders.bridge[0] = 0;
  compare(network);
}

void network_release_builds(struct network *network) {
  network->guarded = NULL;
  if (network->builders.bridge[0])
    loop_timer_in(network->agent->loop, &network->builders_gone, BUILDERS_LINGER);
}

/* ---- life ---- */

static void replace_wanted(struct network *network, const Node__Overlay *overlay) {
  if (network->previous)
    pb_free(network->wanted); /* it was never announced */
  else
    network->previous = network->wanted;

  network->wanted = overlay ? (Node__Overlay *)pb_clone(&overlay->base) : NULL;
}

void network_desired(struct network *network, const Node__DesiredState *desired) {
  bool first = PB_GET(desired, full, false) && PB_GET(desired, part, 0) == 0;
  bool api_is_open = desired->cluster ? desired->cluster->n_api_listen > 0 : network->api_is_open;
  const Node__Overlay *overlay = desired->overlay;
  bool same =
      (!overlay && !first) || (!overlay && !network->wanted) || (overlay && network->wanted && pb_equal(&overlay->base, &network->wanted->base));
  if (same && api_is_open == network->api_is_open)
    return;
  network->api_is_open = api_is_open;

  if (!same) {
    replace_wanted(network, overlay);
    save(network);
  }
  compare(network);
  if (!same)
    addresses_follow(network->addresses, network->wanted);
}

bool network_is_pending(const struct network *network) {
  return network->announced.pending;
}

struct network *network_open(struct agent_context *agent, struct addresses *addresses, struct wireguard *wireguard) {
  struct network *network = xcalloc(1, sizeof *network);
  *network = (struct network){.agent = agent,
                              .addresses = addresses,
                              .wireguard = wireguard,
                              .firewall = firewall_sync_new(agent, on_program_ended, network),
                              .checks = checks_open(agent),
                              .compare = {.cb = on_timer, .arg = network},
                              .builders_gone = {.cb = on_builders_gone, .arg = network}};
  wireguard_on_configured(wireguard, on_program_ended, network);
  load(network);

  network->resumes = firewall_sync_has_table(network->firewall);
  compare(network);
  network->resumes = false;

  addresses_follow(addresses, network->wanted);
  return network;
}

void network_close(struct network *network) {
  if (!network)
    return;
  loop_timer_cancel(network->agent->loop, &network->compare);
  loop_timer_cancel(network->agent->loop, &network->builders_gone);
  background_file_fini(&network->saved);
  checks_close(network->checks);
  firewall_sync_free(network->firewall);
  change_watch_close(&network->watch);
  rtnetlink_close(network->rtnetlink);
  kernel_state_fini(&network->has);
  bridges_fini(&network->bridges);
  pb_free(network->wanted);
  pb_free(network->previous);
  free(network);
}
