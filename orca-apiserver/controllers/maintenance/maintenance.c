/* Carries out node_reboot.h on the leading master: by [maintenance], and for `orcactl node reboot`. It looks every ten seconds, and soon after a
 * change of nodes or settings. Threads: the loop's. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/maintenance/node_orders.h"
#include "orca-apiserver/controllers/maintenance/node_reboot.h"
#include "orca-apiserver/controllers/maintenance/orca_update.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define AGAIN (10 * NS_PER_SEC)
#define WAIT_TEXT 200
#define SOON (50 * NS_PER_MS)
#define WINDOW_MS (UINT64_C(2) * 3600 * 1000)

struct maintenance {
  struct controller controller;
  struct auto_update update;
};

static bool is_master(const Model__Node *node) {
  return strcmp(PB_STR(node->role), "master") == 0;
}

static size_t movable_on(const struct api_cache *cache, const char *node) {
  size_t movable = 0;
  struct api_records all = api_records(cache, API_INSTANCES);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__ServiceSpec *spec = api_spec(cache, instance->project, instance->service, instance->revision);
    bool bound = spec && (spec_volumes_bind(spec) || (spec->placement && *PB_STR(spec->placement->node)));
    movable += strcmp(PB_STR(instance->node), node) == 0 && !bound;
  }
  return movable;
}

/* Counts the instances on the node that wait for their peers. wait: what one of them waits for; "": nothing is known. */
static size_t members_on(const struct api_cache *cache, const char *node, char wait[WAIT_TEXT]) {
  const struct api_smap *all = api_cache_with(cache, API_INSTANCES, node);
  size_t count = 0;
  wait[0] = 0;
  for (size_t i = 0; i < all->count; i++) {
    const Model__Instance *instance = API_MSG(&all->list[i], Model__Instance);
    const Model__Service *service = member_has_peers(cache, instance);
    if (!service)
      continue;
    count++;
    uint32_t down = instance->desired == MODEL__DESIRED__DESIRED_RUN ? member_find_other(cache, service, instance->member, false) : 0;
    if (down)
      snprintf(wait, WAIT_TEXT, "member %u of %.63s/%.63s is waiting for member %u to become ready", instance->member, service->project,
               service->name, down);
  }
  return count;
}

/* There is no grace period, because waiting is harmless. */
static bool holds_quorum(const struct api_cache *cache, const char *node) {
  if (cache->voters.awaited)
    return api_record(cache, API_MASTERS, node, NULL) != NULL;

  return voter_needed_without(&cache->voters, node) != NULL;
}

/* Whether the node does its work with the new version of orca: its agent and its proxy are connected, and on a master the apiserver has a store. */
static bool works(const struct api_cache *cache, const Model__Node *node) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node->name);
  size_t count;
  const struct api_smap_entry *links = api_cache_all(cache, API_NODE_LINKS, &count);
  bool proxy = false, master = !is_master(node);
  for (size_t i = 0; i < count; i++) {
    struct node_link link = node_link_read(&links[i]);
    proxy |= strcmp(link.node, node->name) == 0 && PB_GET(link.record, proxy, false);
    master |= strcmp(link.master, node->name) == 0;
  }
  return proxy && master && api_node_is_ready(cache, node->name) && PB_GET(status, docker_ok, false) &&
         strcmp(PB_STR(status->packages), PB_STR(node->reboot->version)) == 0;
}

static bool reboots_always(const struct api_cache *cache) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  return cluster && cluster->maintenance &&
         PB_GET(cluster->maintenance, reboot, MODEL__REBOOT_WHEN__REBOOT_NEEDED) == MODEL__REBOOT_WHEN__REBOOT_ALWAYS;
}

static struct reboot_candidate candidate(const struct controller_context *ctx, const Model__Node *node) {
  return (struct reboot_candidate){.name = node->name,
                                   .is_master = is_master(node),
                                   .leads = strcmp(node->name, ctx->config->name) == 0,
                                   .ready = api_node_is_ready(ctx->cache, node->name),
                                   .state = node->reboot ? node->reboot->state : MODEL__REBOOT_STATE__REBOOT_DONE,
                                   .requested_ms = node->reboot ? node->reboot->requested_ms : 0};
}

/* Of the nodes that wait for an update. *ret_stopped_by: another one of the same update that has failed; "": none. */
static bool has_turn(const struct controller_context *ctx, const Model__Node *node, const char **ret_stopped_by) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(ctx->cache, API_NODES, &count);
  struct reboot_candidate *list = xcalloc(count + 1, sizeof *list);
  *ret_stopped_by = "";
  for (size_t i = 0; i < count; i++) {
    const Model__Node *other = API_MSG(&all[i], Model__Node);
    list[i] = candidate(ctx, other);
    if (list[i].state == MODEL__REBOOT_STATE__REBOOT_FAILED && list[i].requested_ms == node->reboot->requested_ms)
      *ret_stopped_by = other->name;
  }
  const char *name = reboot_turn(list, count);
  free(list);
  return name && strcmp(name, node->name) == 0;
}

static void read_facts(const struct controller_context *ctx, const Model__Node *node, struct reboot_facts *ret, char wait[WAIT_TEXT]) {
  const struct api_cache *cache = ctx->cache;
  const Model__NodeStatus *status = api_cache_node_status(cache, node->name);
  const Model__PackageWork *said = status ? status->package_work : NULL;
  struct api_records all = api_records(cache, API_NODES);
  *ret = (struct reboot_facts){.state = node->reboot->state,
                               .work = node->reboot->work,
                               .since_ms = node->reboot->since_ms,
                               .movable = movable_on(cache, node->name),
                               .members = members_on(cache, node->name, wait),
                               .undrained = !node->drain,
                               .ready = api_node_is_ready(cache, node->name),
                               .booted = status && strcmp(PB_STR(status->boot), PB_STR(node->reboot->boot)) != 0,
                               .is_master = is_master(node),
                               .others = true,
                               .packages = said && PB_GET(said, order, 0) == (uint64_t)node->reboot->requested_ms ? said : NULL,
                               .must_reboot = node->reboot->work == MODEL__NODE_WORK__WORK_PACKAGES &&
                                              (reboots_always(cache) || (status && PB_GET(status, needs_reboot, false)))};
  ret->holds_quorum = holds_quorum(cache, node->name);

  if (ret->state == MODEL__REBOOT_STATE__REBOOT_WAITING)
    ret->turn = has_turn(ctx, node, &ret->stopped_by);
  for (const Model__Node *other; (other = api_next(&all));)
    ret->others &= other == node || !is_master(other) || api_node_is_ready(cache, other->name);
}

/* ---- records ---- */

struct ordered { /* sent once the record says that it is on its way */
  const struct controller_context *ctx;
  char node[64];
};

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct ordered *o = arg;
  (void)revision;
  (void)err;
  if (succeeded)
    order_reboot(o->ctx, o->node);
  free(o);
}

/* Of the end; why: "" when all went well. */
static void add_event(const struct controller_context *ctx, const Model__Node *node, const char *why, struct storec_txn *txn) {
  const char *version = PB_STR(node->reboot->version);
  bool update = node->reboot->work == MODEL__NODE_WORK__WORK_ORCA, packages = node->reboot->state == MODEL__REBOOT_STATE__REBOOT_INSTALLING;
  if (update && *why)
    writer_service_event(ctx->writer, txn, NULL, "node.update_failed", "", "", "failed to update node %s to orca %s: %s", node->name, version, why);
  else if (update)
    writer_service_event(ctx->writer, txn, NULL, "node.updated", "", "", "node %s was updated to orca %s", node->name, version);
  else if (*why)
    writer_service_event(ctx->writer, txn, NULL, "node.reboot_failed", "", "", "node %s: %s", node->name, why);
  else
    writer_service_event(ctx->writer, txn, NULL, "node.rebooted", "", "", "node %s has %s and is schedulable again", node->name,
                         packages ? "updated its packages" : "rebooted");
}

static void change_state(const struct controller_context *ctx, const Model__Node *node, uint64_t mod, Model__RebootState state, const char *why) {
  const Model__NodeStatus *status = api_cache_node_status(ctx->cache, node->name);
  struct storec_txn *txn = storec_txn_new();
  struct ordered *order = state == MODEL__REBOOT_STATE__REBOOT_REBOOTING ? xmalloc(sizeof *order) : NULL;
  Model__Node copy = *node; /* both share their texts */
  Model__NodeReboot reboot = *node->reboot;
  copy.reboot = &reboot;
  PB_SET(&reboot, state, state);
  PB_SET(&reboot, since_ms, controller_now_ms(ctx));
  reboot.waits_for = NULL;
  reboot.error = *why ? PB_BORROW(why) : NULL;
  if (order) {
    reboot.boot = status ? status->boot : NULL;
    order->ctx = ctx;
    snprintf(order->node, sizeof order->node, "%s", node->name);
  }
  bool untouched = state == MODEL__REBOOT_STATE__REBOOT_FAILED && node->reboot->state == MODEL__REBOOT_STATE__REBOOT_DRAINING;
  if ((state == MODEL__REBOOT_STATE__REBOOT_DONE || untouched) && !reboot.was_drained && reboot.work != MODEL__NODE_WORK__WORK_ORCA)
    PB_SET(&copy, drain, false);
  api_put(txn, API_NODES, node->name, mod, &copy.base);
  if (!reboot_under_way(state))
    add_event(ctx, node, why, txn);
  ctx->store->commit(ctx->host, txn, order ? on_stored : api_ignore_commit, order);
}

static void store_wait(const struct controller_context *ctx, const Model__Node *node, uint64_t mod, const char *wait) {
  struct storec_txn *txn = storec_txn_new();
  Model__Node copy = *node; /* both share their texts */
  Model__NodeReboot reboot = *node->reboot;
  copy.reboot = &reboot;
  reboot.waits_for = *wait ? PB_BORROW(wait) : NULL;
  api_put(txn, API_NODES, node->name, mod, &copy.base);
  ctx->store->commit(ctx->host, txn, api_ignore_commit, NULL);
}

/* ---- [maintenance] ---- */

static void begin_next(const struct controller_context *ctx) {
  const Model__MaintenancePolicy *policy = api_settings(ctx->cache)->maintenance;
  bool packages = policy && PB_GET(policy, packages, false);
  size_t count;
  const struct api_smap_entry *all = api_cache_all(ctx->cache, API_NODES, &count);
  int64_t window = policy ? reboot_window(PB_STR(policy->window), PB_GET(policy, length_ms, WINDOW_MS), controller_now_ms(ctx)) : 0;
  struct reboot_candidate *list = window ? xcalloc(count + 1, sizeof *list) : NULL;
  for (size_t i = 0; list && i < count; i++) {
    const Model__Node *node = API_MSG(&all[i], Model__Node);
    const Model__NodeStatus *status = api_cache_node_status(ctx->cache, PB_STR(node->name));
    list[i] = candidate(ctx, node);
    if (node->reboot && node->reboot->work == MODEL__NODE_WORK__WORK_ORCA && !reboot_under_way(node->reboot->state)) {
      list[i].state = MODEL__REBOOT_STATE__REBOOT_DONE; /* an update of orca says nothing about this window */
      list[i].requested_ms = 0;
    }
    /* Somebody has rebooted it since the window began: its packages are still to be updated. */
    if (packages && node->reboot && node->reboot->work == MODEL__NODE_WORK__WORK_NONE && node->reboot->state == MODEL__REBOOT_STATE__REBOOT_DONE)
      list[i].requested_ms = 0;
    list[i].wanted = packages || reboots_always(ctx->cache) || (status && PB_GET(status, needs_reboot, false));
  }
  const char *name = list ? reboot_choose(list, count, window) : NULL;
  char wait[WAIT_TEXT];
  if (name && !(members_on(ctx->cache, name, wait) && *wait) &&
      !holds_quorum(ctx->cache, name)) { /* else its drain might end long after the window */
    struct storec_txn *txn = storec_txn_new();
    reboot_request(ctx->writer, name, "[maintenance]", packages ? MODEL__NODE_WORK__WORK_PACKAGES : MODEL__NODE_WORK__WORK_NONE, txn);
    writer_service_event(ctx->writer, txn, NULL, "node.rebooting", "", "", "draining node %s for %s scheduled by [maintenance]", name,
                         packages ? "a package update" : "a reboot");
    ctx->store->commit(ctx->host, txn, api_ignore_commit, NULL);
  }
  free(list);
}

/* Until the node says that it has the order, and until it says that it has heard of the confirmation. */
static void order_next(const struct controller_context *ctx, const Model__Node *node, const struct reboot_facts *facts) {
  if (facts->state != MODEL__REBOOT_STATE__REBOOT_INSTALLING)
    return;
  if (!facts->packages)
    order_packages(ctx, node, false);
  else if (facts->packages->state == MODEL__PACKAGE_STATE__PACKAGES_CHECKING && works(ctx->cache, node))
    order_packages(ctx, node, true);
}

/* Decides which reason for a delay is reported. wait: on entry, what a member on the node waits for; on return, the reason or "". */
static void describe_wait(const struct api_cache *cache, const char *node, const struct reboot_facts *facts, char wait[WAIT_TEXT]) {
  bool draining = facts->state == MODEL__REBOOT_STATE__REBOOT_DRAINING;
  bool restarts_next = facts->turn || (facts->state == MODEL__REBOOT_STATE__REBOOT_INSTALLING && facts->must_reboot);
  const struct store_voter *needed = voter_needed_without(&cache->voters, node);

  /* Every update disconnects voters briefly, and members delay only a drain. */
  if (needed && (draining || (restarts_next && voter_is_down(cache, needed->name))))
    snprintf(wait, WAIT_TEXT, "waiting for the store on %s to reconnect, to preserve quorum", needed->name);
  else if (!draining)
    *wait = 0;
  else if (facts->is_master && !facts->others)
    snprintf(wait, WAIT_TEXT, "waiting for the other masters to be ready");
}

static void advance(struct maintenance *m) {
  const struct controller_context *ctx = m->controller.ctx;
  struct api_records all = api_records(ctx->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    struct reboot_facts facts;
    char why[400], wait[WAIT_TEXT];
    if (!node->reboot || !reboot_under_way(node->reboot->state))
      continue;
    read_facts(ctx, node, &facts, wait);
    Model__RebootState next = reboot_next(&facts, controller_now_ms(ctx), why);
    if (next == facts.state) {
      describe_wait(ctx->cache, node->name, &facts, wait);
      if (strcmp(wait, PB_STR(node->reboot->waits_for)) != 0)
        store_wait(ctx, node, all.mod, wait);
      order_next(ctx, node, &facts);
      continue;
    }
    change_state(ctx, node, all.mod, next, why);
    return; /* the next round sees the record */
  }
  begin_next(ctx);
  update_automatically(&m->update);
}

static void run(void *arg) {
  struct maintenance *m = arg;
  const struct controller_context *ctx = m->controller.ctx;
  controller_run_in(&m->controller, AGAIN);
  if (ctx->store->is_connected(ctx->host) && ctx->nodes->can_connect(ctx->host) && controller_leads(ctx) && !cluster_is_held(ctx->cache))
    advance(m);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  if (kind == API_CLUSTER || kind == API_NODES || kind == API_NODE_STATUS || kind == API_NODE_LINKS)
    controller_run_in(arg, SOON);
  else if (kind == API_INSTANCES && old && !now && ((const Model__Instance *)(const void *)old)->member)
    controller_run_within(arg, SOON);
}

static void start(void *arg) {
  struct maintenance *m = arg;
  m->update.ctx = m->controller.ctx;
  controller_run_in(&m->controller, AGAIN);
}

const struct controller_ops maintenance_controller = {
    .size = sizeof(struct maintenance),
    .start = start,
    .run = run,
    .changed = on_changed,
};
