#include "orca-apiserver/gateway/gateway.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/gateway_internal.h"
#include "orca-apiserver/rest/api.h"

#define START_GRACE (10 * NS_PER_SEC) /* after this process has started: agents need time to reconnect */
#define MASTER_TAG UINT64_MAX         /* the bus_peer_tag() of another master's API server, which has no gw_peer */
#define RETRY_AFTER (200 * NS_PER_MS)

/* ---- authentication ---- */

static bool allow_master(const struct api *api, const char *public_key, char who[64], uint64_t *tag) {
  const Model__Master *master = node_keys_find_master(&api->cache, public_key);
  if (!master)
    return false;

  snprintf(who, 64, "apiserver@%.53s", PB_STR(master->name));
  *tag = MASTER_TAG;
  return true;
}

static bool allow(void *arg, const char *public_key, char who[64], uint64_t *tag) {
  const struct gateway *g = arg;
  const struct node_key *key = node_keys_find(&g->keys, public_key);
  if (!key)
    return allow_master(g->api, public_key, who, tag);
  /* Names are at most 63 characters, so the longest, keeper@NAME, is cut: the node is looked up by key, this is for the log. */
  snprintf(who, 64, "%.9s@%.53s", node_key_role(key->role), key->node);
  *tag = (uint64_t)key->role;
  return true;
}

/* ---- connections ---- */

static void peer_up(void *arg, struct bus_conn *conn) {
  struct gateway *g = arg;
  const struct node_key *key = node_keys_find(&g->keys, bus_peer_key(conn));
  if (key)
    gw_peer_new(&g->peers, conn, key->role, key->node);
  else if (bus_peer_tag(conn) != MASTER_TAG)
    bus_conn_cut(conn);
}

static void peer_down(void *arg, struct bus_conn *conn, const struct err *why) {
  struct gateway *g = arg;
  struct gw_peer *p = bus_conn_data(conn);
  if (!p)
    return;
  if (gw_peers_may_log(&g->peers, conn))
    log_info("peer disconnected", "peer", bus_peer_name(conn), "why", why ? why->msg : NULL);
  enum gw_role role = p->role;
  char node[sizeof p->node];
  memcpy(node, p->node, sizeof node);
  gw_peer_free(p);
  if (role == GW_PROXY)
    api_stats_proxy_disconnected(&g->api->stats, node);
  gw_links_changed(&g->links, node);
  if (gw_peers_have(&g->peers, role, node)) /* it reconnected before its old connection was closed */
    return;
  int64_t now = loop_now(g->api->loop);
  if (role == GW_AGENT) {
    route_table_agent_ack(&g->table, node, 0);
    gw_changes_mark_drains(g);
    gw_schedule_check(g, gw_node_timeouts_start(&g->lost, node));
  } else if (role == GW_PROXY) {
    route_table_proxy_down(&g->table, node, now);
    if (!gw_peers_have(&g->peers, GW_AGENT, node)) /* the last sign of the machine */
      gw_schedule_check(g, gw_node_timeouts_start(&g->lost, node));
    gw_schedule_check(g, now + API_PROXY_GRACE);
  }
}

static void peer_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct gateway *g = arg;
  if (bus_peer_tag(conn) == MASTER_TAG)
    gw_master_call(g->api, conn, call, body, len);
  else
    gw_peer_call(g, conn, call, body, len);
}

static const struct bus_conn_ops conn_ops = {.up = peer_up, .down = peer_down, .call = peer_call};

/* ---- the loop's rounds ---- */

void gw_schedule_check(struct gateway *g, int64_t at) {
  if (at == INT64_MAX || (loop_timer_is_set(&g->timer) && g->timer.at <= at))
    return;
  loop_timer_at(g->api->loop, &g->timer, at);
}

static void on_check_timer(void *arg) {
  struct gateway *g = arg;
  gw_schedule_check(g, gw_node_timeouts_check(&g->lost, &g->round));
  int64_t doubt_in_ms = api_report_batch_doubt_roles(&g->round, api_now_ms(g->api));
  if (doubt_in_ms)
    gw_schedule_check(g, loop_now(g->api->loop) + doubt_in_ms * NS_PER_MS);
  gw_suspects_recheck(&g->suspects, NULL); /* the end of a suspicion may have been in a failed transaction */
  gw_changes_mark_drains(g);
}

static void on_reports_stored(void *arg) {
  gw_changes_mark_drains(arg);
}

/* Computes our own part of the failed transaction again. */
static void on_reports_failed(void *arg) {
  struct gateway *g = arg;
  gw_schedule_check(g, gw_node_timeouts_start_absent(&g->lost, 5 * NS_PER_MS * gw_long_heartbeat_ms(g->api)));
  gw_schedule_check(g, loop_now(g->api->loop) + RETRY_AFTER);
}

static void bind_reports(void *arg, struct storec_txn *txn) {
  const struct gateway *g = arg;
  if (g->api->cache.tables[API_MASTERS].count > 1)
    gw_links_bind(&g->links, txn);
}

static const struct gw_reports_ops reports_ops = {.bind = bind_reports, .stored = on_reports_stored, .failed = on_reports_failed};

static void on_lease_lost(void *arg) {
  struct gateway *g = arg;
  struct err why;
  if (gw_links_may_take_reports(&g->links))
    return;
  log_warn("the store is unreachable: agents and proxies will report to other masters");
  err_set(&why, ERR_UNAVAILABLE, "this master cannot reach the store");
  gw_peers_end_reports(&g->peers, &why);
}

static bool end_of_loop_round(void *arg) {
  struct gateway *g = arg;
  bus_listener_offer_heartbeat(g->listener, gw_long_heartbeat_ms(g->api));
  gw_changes_end_round(g);
  gw_links_end_round(&g->links);
  gw_reports_end_round(&g->reports);
  gw_network_indexes_end_round(&g->networks);
  return false;
}

/* ---- open and close ---- */

struct gateway *gateway_open(struct api *api, struct bus *bus, const char *endpoint, gateway_needed_fn *find_needed, struct err *err) {
  struct gateway *g = xcalloc(1, sizeof *g);
  g->api = api;
  g->find_needed = find_needed;
  api_report_batch_init(&g->round, &api->cache);
  gw_peers_init(&g->peers, api, &g->table);
  gw_node_timeouts_init(&g->lost, api, &g->peers);
  g->suspects = (struct gw_suspects){.peers = &g->peers, .round = &g->round};
  gw_network_indexes_init(&g->networks, api);
  gw_reports_init(&g->reports, api, &g->round, &reports_ops, g);
  g->links = (struct gw_links){.api = api, .peers = &g->peers, .table = &g->table, .lost = on_lease_lost, .arg = g};
  route_table_init(&g->table, api->cache.revision - 1, loop_now(api->loop)); /* what there is now is a change of `revision` */
  g->table.local_dns = api->config->local_dns;
  api->sites.version = site_version(&api->cache);
  g->timer = (struct loop_timer){.cb = on_check_timer, .arg = g};
  g->hook = (struct loop_hook){.cb = end_of_loop_round, .arg = g};
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&api->cache, API_NODES, &count);
  for (size_t i = 0; i < count; i++) {
    node_keys_follow(&g->keys, NULL, API_MSG(&all[i], Model__Node));
    gw_peers_follow_node(&g->peers, NULL, API_MSG(&all[i], Model__Node));
  }
  gw_changes_mark_all(g);
  gw_schedule_check(g, gw_node_timeouts_start_absent(&g->lost, START_GRACE + 5 * NS_PER_MS * gw_long_heartbeat_ms(g->api)));
  gw_schedule_check(g, loop_now(api->loop) + API_PROXY_GRACE);
  gw_links_open(&g->links);
  if (!(g->listener = bus_listen(bus, endpoint, allow, &conn_ops, g, err))) {
    gateway_close(g);
    return NULL;
  }
  loop_hook_add(api->loop, &g->hook);
  return g;
}

const char *gateway_endpoint(const struct gateway *g) {
  return bus_listener_endpoint(g->listener);
}

void gateway_release(struct gateway *g) {
  if (g)
    gw_links_close(&g->links);
}

void gateway_close(struct gateway *g) {
  if (!g)
    return;
  gw_suspects_fini(&g->suspects);
  if (g->listener) {
    loop_hook_remove(g->api->loop, &g->hook);
    bus_listener_free(g->listener);
  }
  loop_timer_cancel(g->api->loop, &g->timer);
  struct err err;
  err_set(&err, ERR_UNAVAILABLE, "this API server is shutting down");
  gw_reports_fini(&g->reports, &err);
  api_report_batch_fini(&g->round);
  route_table_fini(&g->table);
  gw_changes_fini(&g->changes);
  gw_network_indexes_fini(&g->networks);
  gw_node_timeouts_fini(&g->lost);
  gw_links_close(&g->links);
  gw_peers_fini(&g->peers);
  node_keys_fini(&g->keys);
  free(g);
}

void gateway_ca_changed(struct gateway *g) {
  g->changes.settings = true;
  g->changes.revision = g->api->cache.latest;
}

/* ---- queries ---- */

struct bus_conn *gateway_agent(const struct gateway *g, const char *node) {
  return gw_peers_conn(&g->peers, GW_AGENT, node);
}

int64_t gateway_agent_known_ms(const struct gateway *g, const char *node) {
  const int64_t *since = api_smap_get(&g->peers.agents_since, node);
  return since ? (loop_now(g->api->loop) - *since) / NS_PER_MS : -1;
}

struct bus_conn *gateway_proxy(const struct gateway *g, const char *node) {
  return gw_peers_conn(&g->peers, GW_PROXY, node);
}

struct bus_conn *gateway_scheduler(const struct gateway *g) {
  return gw_peers_conn(&g->peers, GW_SCHEDULER, NULL);
}

void gateway_watch_stats(struct gateway *g) {
  gw_peers_watch_stats(&g->peers);
}

const struct route_table *gateway_routes(const struct gateway *g) {
  return &g->table;
}

bool gateway_has_proxies(const struct gateway *g) {
  return gw_peers_have_proxies(&g->peers);
}

bool gateway_sites_served(const struct gateway *g) {
  return gw_peers_serve_sites(&g->peers);
}

bool gateway_is_routed(const struct gateway *g, const char *project, const char *name) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", project, name);
  if (api_smap_has(&g->changes.dirty_services, id))
    return false;
  uint64_t changed = route_table_changed_at(&g->table, id);
  for (size_t i = 0; i < g->table.proxies.count; i++) {
    const struct api_proxy *proxy = g->table.proxies.list[i].value;
    if (proxy->connected && proxy->acked < changed)
      return false;
  }
  return true;
}

void gateway_problems(const struct gateway *g, struct api_json *json) {
  for (size_t i = 0; i < g->table.proxies.count; i++) {
    const struct api_proxy *p = g->table.proxies.list[i].value;
    char text[sizeof p->name + sizeof p->fault + 32];
    if (!p || !p->connected || !*p->fault)
      continue;
    text_format_elided(text, sizeof text, "%s: the proxy can't %s", p->name, p->fault);
    api_json_str(json, NULL, text);
  }
}

void gateway_counters(const struct gateway *g, struct gateway_counters *ret) {
  *ret = (struct gateway_counters){.agents = gw_peers_count(&g->peers, GW_AGENT),
                                   .proxies = gw_peers_count(&g->peers, GW_PROXY),
                                   .reports = g->reports.reports,
                                   .rounds = g->reports.rounds,
                                   .refused = g->refused + g->reports.refused,
                                   .table_version = g->table.version,
                                   .routes = g->table.routes.count - g->table.removed_count};
}
