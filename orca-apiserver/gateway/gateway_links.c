#include "orca-apiserver/gateway/gateway_links.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/mutant.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/rest/api.h"

#define LINKS_AT_ONCE 1000u /* in one transaction */
#define RETRY (200 * NS_PER_MS)

void gw_links_changed(struct gw_links *l, const char *node) {
  if (l->lease)
    api_smap_slot(&l->changed, node);
}

static void mark_connected(struct gw_links *l) {
  for (const struct gw_peer *p = l->peers->list; p; p = p->next)
    if (p->role == GW_AGENT || p->role == GW_PROXY)
      gw_links_changed(l, p->node);
}

void gw_links_set_drains(struct gw_links *l, bool drains) {
  if (l->drains == drains)
    return;
  l->drains = drains;
  mark_connected(l);
}

bool gw_links_may_take_reports(const struct gw_links *l) {
  return !l->lease || l->lease_id || l->api->cache.tables[API_MASTERS].count < 2;
}

/* Its records exist as long as its lease. */
void gw_links_bind(const struct gw_links *l, struct storec_txn *txn) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&l->api->cache, API_NODE_LINKS, &count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(node_link_read(&all[i]).master, l->api->config->name) == 0) {
      storec_if_exists(txn, all[i].key);
      return;
    }
}

/* ---- writing ---- */

/* Puts the node's record, or deletes it; nothing when it is in the store already. */
static void write_link(struct gw_links *l, struct storec_txn *txn, const char *node) {
  char key[KEY_MAX];
  Model__NodeLink record = MODEL__NODE_LINK__INIT;
  const Model__NodeLink *written = api_smap_get(&l->written, node);
  const struct api_proxy *proxy = api_smap_get(&l->table->proxies, node);
  bool agent = gw_peers_conn(l->peers, GW_AGENT, node), takes_routes = gw_peers_conn(l->peers, GW_PROXY, node);
  char **draining = NULL;
  PB_SET(&record, agent, agent);
  PB_SET(&record, proxy, takes_routes);
  PB_SET(&record, reports, gw_peers_reports(l->peers, node));
  if (takes_routes && proxy && proxy->acked_any && l->drains && node_links_proxy_is_missed(&l->api->cache, l->api->config->name, node)) {
    draining = xcalloc(proxy->draining.count + 1, sizeof *draining);
    PB_SET(&record, routes_version, proxy->acked);
    for (size_t i = 0; i < proxy->draining.count; i++)
      draining[record.n_draining++] = proxy->draining.list[i].key;
    record.draining = draining;
  }
  snprintf(key, sizeof key, KEY_NODE_LINKS "%s/%s", node, l->api->config->name);
  if (!agent && !takes_routes) {
    if (written)
      storec_delete(txn, key);
    pb_free(api_smap_take(&l->written, node));
  } else if (!pb_equal(&record.base, written ? &written->base : NULL)) {
    void **slot = api_smap_slot(&l->written, node);
    storec_put_message(txn, key, &record.base, l->lease_id);
    pb_free(*slot);
    *slot = pb_clone(&record.base);
  }
  free(draining);
}

static void take_stored(struct gw_links *l, const char *node, const Model__NodeLink *record) {
  void **slot = api_smap_slot(&l->written, node);
  pb_free(*slot);
  *slot = record ? pb_clone(&record->base) : NULL;
  gw_links_changed(l, node);
}

void gw_links_stored(struct gw_links *l, const char *node, const Model__NodeLink *record) {
  const Model__NodeLink *written = api_smap_get(&l->written, node);
  if (l->unsure && !pb_equal(record ? &record->base : NULL, written ? &written->base : NULL))
    take_stored(l, node, record);
}

/* The transaction may have been carried out or not, or may be later: the store's records are compared with the conversations again, also with those
 * that have ended. */
static void start_over(struct gw_links *l) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&l->api->cache, API_NODE_LINKS, &count);
  l->unsure = true;
  api_smap_clear(&l->written, pb_free);
  for (size_t i = 0; i < count; i++) {
    const struct node_link link = node_link_read(&all[i]);
    if (strcmp(link.master, l->api->config->name) == 0)
      take_stored(l, link.node, link.record);
  }
  mark_connected(l);
}

static void on_written(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct gw_links *l = arg;
  (void)succeeded;
  (void)revision;
  l->writing = false;
  if (!err)
    return;
  log_warn("failed to publish this master's connections to the other masters", "error", err->msg);
  start_over(l);
  loop_timer_in(l->api->loop, &l->again, RETRY);
}

static void on_again(void *arg) { /* the end of this round writes */
  (void)arg;
}

void gw_links_end_round(struct gw_links *l) {
  if (!l->lease_id || l->writing || !l->changed.count || loop_timer_is_set(&l->again))
    return;
  struct storec_txn *txn = storec_txn_new();
  while (l->changed.count && storec_txn_ops(txn) < LINKS_AT_ONCE) {
    const char *node = l->changed.list[l->changed.count - 1].key;
    write_link(l, txn, node);
    api_smap_take(&l->changed, node);
  }
  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    return;
  }
  l->writing = true;
  l->api->commit(l->api->commit_arg, txn, on_written, l);
}

/* ---- the lease ---- */

static void use_lease(void *arg) {
  struct gw_links *l = arg;
  if (!l->granted || !l->current)
    return;
  if (l->api->cache.revision < l->current && !MUTANT(STALE_MASTER)) {
    api_wait_for_revision(l->api, l->current, GW_LINKS_TTL, use_lease, l);
    return;
  }
  l->lease_id = l->granted;
  l->granted = 0;
  l->unsure = false;
  api_smap_clear(&l->written, pb_free); /* what an earlier lease held is gone, or soon will be */
  mark_connected(l);
}

static void on_revision(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct gw_links *l = arg;
  (void)succeeded;
  if (!l->granted)
    return;
  l->current = err ? 0 : revision;
  if (err)
    loop_timer_in(l->api->loop, &l->ask, RETRY);
  use_lease(l);
}

/* A transaction without changes: its answer has the store's revision. */
static void ask_for_revision(void *arg) {
  struct gw_links *l = arg;
  struct storec_txn *txn = l->granted ? storec_txn_new() : NULL;
  if (txn)
    l->api->commit(l->api->commit_arg, txn, on_revision, l);
}

static void on_granted(void *arg, uint64_t id) {
  struct gw_links *l = arg;
  l->granted = id;
  l->current = 0;
  ask_for_revision(l);
}

static void on_lost(void *arg) {
  struct gw_links *l = arg;
  l->lease_id = l->granted = 0;
  l->lost(l->arg);
}

void gw_links_open(struct gw_links *l) {
  static const struct storec_lease_ops ops = {.granted = on_granted, .lost = on_lost};
  l->again = (struct loop_timer){.cb = on_again, .arg = l};
  l->ask = (struct loop_timer){.cb = ask_for_revision, .arg = l};
  if (l->api->store)
    l->lease = storec_lease_new(l->api->store, GW_LINKS_TTL, &ops, l);
}

void gw_links_close(struct gw_links *l) {
  storec_lease_free(l->lease); /* the store deletes the records with it */
  l->lease = NULL;
  l->granted = 0;
  if (l->api) {
    loop_timer_cancel(l->api->loop, &l->again);
    loop_timer_cancel(l->api->loop, &l->ask);
  }
  api_smap_clear(&l->changed, NULL);
  api_smap_clear(&l->written, pb_free);
}
