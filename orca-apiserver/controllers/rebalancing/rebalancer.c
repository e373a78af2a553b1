/* Moves instances by rebalance.h on the leading master, when [rebalance] is enabled: every ten seconds, and soon after a change of nodes or
 * settings. Threads: the loop's. */
#include "common/bus/pb.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/rebalance_records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define AGAIN (10 * NS_PER_SEC)
#define SOON (50 * NS_PER_MS)
#define GIVE_UP_MS (INT64_C(600) * 1000) /* a move without room for so long is withdrawn */

struct rebalancer {
  struct controller controller;
};

/* Removes a move that is done, or has found no room. Returns whether there was one. */
static bool forget_move(const struct controller_context *ctx) {
  struct rebalance_rules rules;
  rebalance_read_rules(ctx->cache, false, &rules);
  int64_t now = controller_now_ms(ctx), cooldown = (int64_t)rules.cooldown_ms;
  struct api_records all = api_records(ctx->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    if (!s->move)
      continue;
    bool over = !api_cache_instance(ctx->cache, s->project, s->name, s->move->instance) && now - s->move->requested_ms > cooldown;
    if (!over && now - s->move->requested_ms < (cooldown > GIVE_UP_MS ? cooldown : GIVE_UP_MS))
      continue;
    struct storec_txn *txn = storec_txn_new();
    Model__Service copy = *s; /* shares its texts */
    copy.move = NULL;
    api_put_at(txn, all.key, all.mod, &copy.base);
    ctx->store->commit(ctx->host, txn, api_ignore_commit, NULL);
    return true;
  }
  return false;
}

static void rebalance(const struct controller_context *ctx) {
  const Model__ClusterSpec *cluster = api_cache_cluster(ctx->cache, NULL);
  struct rebalance_move moves[REBALANCE_MOVES_MAX];
  struct rebalance_rules rules;
  struct rebalance_figures f;
  char why[160];
  if (forget_move(ctx) || !cluster || !cluster->rebalance || !PB_GET(cluster->rebalance, enabled, false))
    return;
  rebalance_read_rules(ctx->cache, false, &rules);
  rebalance_read_figures(ctx->cache, ctx->stats, &f);
  size_t count = rebalance_plan(&rules, f.nodes, f.node_count, f.instances, f.instance_count, f.last_move_ms, controller_now_ms(ctx), moves, why);
  struct storec_txn *txn = count ? storec_txn_new() : NULL;
  for (size_t i = 0; txn && i < count; i++)
    rebalance_put_move(ctx->writer, NULL, &f, &moves[i], txn);
  if (txn)
    ctx->store->commit(ctx->host, txn, api_ignore_commit, NULL);
  rebalance_figures_fini(&f);
}

static void run(void *arg) {
  struct rebalancer *r = arg;
  const struct controller_context *ctx = r->controller.ctx;
  controller_run_in(&r->controller, AGAIN);
  if (ctx->store->is_connected(ctx->host) && ctx->nodes->can_connect(ctx->host) && controller_leads(ctx) && !cluster_is_held(ctx->cache))
    rebalance(ctx);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_CLUSTER || kind == API_NODES || kind == API_NODE_STATUS || kind == API_NODE_LINKS)
    controller_run_in(arg, SOON);
}

static void start(void *arg) {
  struct rebalancer *r = arg;
  controller_run_in(&r->controller, AGAIN);
}

const struct controller_ops rebalancing_controller = {
    .size = sizeof(struct rebalancer),
    .start = start,
    .run = run,
    .changed = on_changed,
};
