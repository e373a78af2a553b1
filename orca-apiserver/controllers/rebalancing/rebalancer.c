#include "orca-apiserver/controllers/rebalancing/rebalancer.h"

#include "common/bus/pb.h"
#include "orca-apiserver/state/rebalance_records.h"

#define GIVE_UP_MS (INT64_C(600) * 1000) /* a move without room for so long is withdrawn */

/* Removes a move that is done, or has found no room. Returns whether there was one. */
static bool forget_move(struct api *api) {
  struct rebalance_rules rules;
  rebalance_read_rules(&api->cache, false, &rules);
  int64_t now = api_now_ms(api), cooldown = (int64_t)rules.cooldown_ms;
  struct api_records all = api_records(&api->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    if (!s->move)
      continue;
    bool over = !api_cache_instance(&api->cache, s->project, s->name, s->move->instance) && now - s->move->requested_ms > cooldown;
    if (!over && now - s->move->requested_ms < (cooldown > GIVE_UP_MS ? cooldown : GIVE_UP_MS))
      continue;
    struct storec_txn *txn = storec_txn_new();
    Model__Service copy = *s; /* shares its texts */
    copy.move = NULL;
    api_put_at(txn, all.key, all.mod, &copy.base);
    api_commit(api, txn, api_ignore_commit, NULL);
    return true;
  }
  return false;
}

void rebalancer_look(struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  struct rebalance_move moves[REBALANCE_MOVES_MAX];
  struct rebalance_rules rules;
  struct rebalance_figures f;
  char why[160];
  if (forget_move(api) || !cluster || !cluster->rebalance || !PB_GET(cluster->rebalance, enabled, false))
    return;
  rebalance_read_rules(&api->cache, false, &rules);
  rebalance_read_figures(&api->cache, &f);
  size_t count = rebalance_plan(&rules, f.nodes, f.node_count, f.instances, f.instance_count, f.last_move_ms, api_now_ms(api), moves, why);
  struct storec_txn *txn = count ? storec_txn_new() : NULL;
  for (size_t i = 0; txn && i < count; i++)
    rebalance_put_move(&api->writer, NULL, &f, &moves[i], txn);
  if (txn)
    api_commit(api, txn, api_ignore_commit, NULL);
  rebalance_figures_fini(&f);
}
