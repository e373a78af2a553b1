#include "orca-apiserver/gateway/gateway_peers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/gossip_groups.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/service_address.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

/* ---- the log ---- */

#define LINES_MAX 10u /* log lines of one peer in a minute: limits the log of a peer that reconnects all the time */

struct gw_lines {
  int64_t since;
  unsigned count;
};

bool gw_peers_may_log(struct gw_peers *peers, const struct bus_conn *conn) {
  struct gw_lines *lines = api_smap_record(&peers->lines, bus_peer_name(conn), sizeof *lines); /* names come from the allow-list, so there are few */
  int64_t now = loop_now(peers->api->loop);
  if (!lines->count || now - lines->since > 60 * NS_PER_SEC)
    *lines = (struct gw_lines){.since = now};
  return lines->count++ < LINES_MAX;
}

/* ---- updates for peers ---- */

/* 0: sent; 1: the peer has no credit; -1: the item exceeds one message, and the stream was ended. */
static int send_item(struct gw_peer *p, const Node__Item *item, const char *what) {
  int rc = bus_push(p->stream, &item->base);
  if (rc < 0) {
    struct err err;
    err_set(&err, ERR_TOO_LARGE, "the %s of %s exceeds the message size limit", what, p->node);
    log_error("failed to send an update to a peer", "node", p->node, "error", err.msg);
    bus_fail(p->stream, &err);
    p->stream = NULL;
  }
  p->no_credit = rc == 1;
  return rc;
}

static void send_desired_state(struct gw_peer *p) {
  const struct api_cache *cache = &p->all->api->cache;
  if (cluster_is_held(cache)) /* the state may be older than what runs: the agent keeps its containers */
    return;

  p->desired.config = p->all->api->config;
  while (p->stream && !p->no_credit && (api_desired_pending(&p->desired) || !p->knows_group)) {
    Node__DesiredState *state = api_desired_build(&p->desired, cache);
    Node__Item item = NODE__ITEM__INIT;
    item.body_case = NODE__ITEM__BODY_DESIRED;
    item.desired = state;
    Node__GossipGroup group = NODE__GOSSIP_GROUP__INIT;
    if (!p->knows_group) {
      gossip_group_of(&p->all->gossip, p->node, &group);
      state->gossip = &group;
    }
    if (send_item(p, &item, "desired state") == 0) {
      api_desired_sent(&p->desired, state);
      p->knows_group = true;
    }
    free(group.members);
    api_desired_free(state);
  }
}

static void send_sites(struct gw_peer *p) {
  const struct api *api = p->all->api;
  if (!p->stream || p->no_credit || !p->takes_sites || p->sites_sent == api->sites.version)
    return;
  Node__Sites *sites = site_message(&api->cache, &api->keyring);
  if (!sites)
    return;
  PB_SET(sites, version, api->sites.version);
  Node__Item item = NODE__ITEM__INIT;
  item.body_case = NODE__ITEM__BODY_SITES;
  item.sites = sites;
  if (send_item(p, &item, "certificates") == 0)
    p->sites_sent = api->sites.version;
  site_message_free(sites);
}

static void send_routes(struct gw_peer *p) {
  send_sites(p);
  if (!p->stream || p->no_credit)
    return;
  Node__RouteTable *table = route_table_changes_since(p->all->table, &p->all->api->cache, p->sent_version);
  if (!table)
    return;
  Node__Item item = NODE__ITEM__INIT;
  item.body_case = NODE__ITEM__BODY_ROUTES;
  item.routes = table;
  if (send_item(p, &item, "route table") == 0)
    p->sent_version = table->version;
  route_table_changes_free(table);
}

static void send_targets(struct gw_peer *p) {
  const struct route_table *table = p->all->table;
  if (!p->stream || p->no_credit || !p->takes_targets)
    return;
  struct overlay_range range = service_address_range(&p->all->api->cache, table->local_dns);
  bool only_further_names = !range.prefix && table->with_further_names;
  if (only_further_names)
    range = address_pool_range(&p->all->api->cache, table->local_dns);
  bool same_range =
      range.address == p->sent_range.address && range.prefix == p->sent_range.prefix && only_further_names == p->sent_only_further_names;
  Node__Item item = NODE__ITEM__INIT;
  item.body_case = NODE__ITEM__BODY_TARGETS;
  if (!(item.targets = route_table_targets_since(table, range, same_range ? p->sent_version : 0)))
    return;
  item.targets->has_only_further_names = item.targets->only_further_names = only_further_names;
  if (send_item(p, &item, "service address table") == 0) {
    p->sent_only_further_names = only_further_names;
    p->sent_version = item.targets->version;
    p->sent_range = range;
  }
  route_table_targets_free(item.targets);
}

/* A state that is older than what the peer has from another master would bring back what has ended. After a restore of the store the revisions are
 * smaller for good, hence the limit. */
static bool is_behind(const struct gw_peer *p) {
  return p->all->api->cache.revision < p->has_version && loop_now(p->all->api->loop) < p->behind_until;
}

static void send_updates(struct gw_peer *p) {
  if (p->standby || is_behind(p))
    return;
  if (p->role == GW_AGENT) {
    send_targets(p); /* first: an instance may have waited for these to become ready */
    send_desired_state(p);
  } else if (p->role == GW_PROXY) {
    send_routes(p);
  }
}

void gw_peers_send_updates(struct gw_peers *peers) {
  peers->behind = false;
  for (struct gw_peer *p = peers->list; p; p = p->next) {
    send_updates(p);
    peers->behind |= is_behind(p);
  }
}

void gw_peers_mark(struct gw_peers *peers, const char *node, const char *instance) {
  for (struct gw_peer *p = api_smap_get(&peers->nodes, node); p; p = p->next_of_node)
    if (p->role == GW_AGENT)
      api_desired_mark(&p->desired, instance);
}

void gw_peers_mark_volume_tasks(struct gw_peers *peers, const char *node) {
  for (struct gw_peer *p = api_smap_get(&peers->nodes, node); p; p = p->next_of_node)
    p->desired.volume_tasks = p->role == GW_AGENT;
}

void gw_peers_mark_cluster(struct gw_peers *peers) {
  for (struct gw_peer *p = peers->list; p; p = p->next)
    p->desired.cluster = p->role == GW_AGENT;
}

void gw_peers_mark_overlay(struct gw_peers *peers) {
  for (struct gw_peer *p = peers->list; p; p = p->next)
    p->desired.overlay = p->role == GW_AGENT;
}

void gw_peers_follow_node(struct gw_peers *peers, const Model__Node *old, const Model__Node *now) {
  size_t count;
  const struct api_smap_entry *changed = gossip_groups_follow(&peers->gossip, old, now, &count);
  for (size_t i = 0; i < count; i++) {
    const Node__GossipMember *member = changed[i].value;
    for (struct gw_peer *p = api_smap_get(&peers->nodes, PB_STR(member->name)); p; p = p->next_of_node)
      p->knows_group = false;
  }
}

/* ---- streams ---- */

static void stream_ready(void *arg) {
  struct gw_peer *p = arg;
  p->no_credit = false;
  send_updates(p);
}

static void stream_cancelled(void *arg) {
  struct gw_peer *p = arg;
  p->stream = NULL;
  p->no_credit = false;
}

static const struct bus_answer_ops stream_ops = {.cancelled = stream_cancelled, .ready = stream_ready};

/* Another connection of the same node and role, or NULL. A node has one agent and one proxy, and the newest hello wins: the older connection is a
 * leftover of a lost one, or another process with the same key. It is closed; a live process reconnects. */
static struct gw_peer *stale_session(const struct gw_peer *p) {
  for (struct gw_peer *q = api_smap_get(&p->all->nodes, p->node); q; q = q->next_of_node)
    if (q != p && q->stream && q->role == p->role)
      return q;
  return NULL;
}

static bool known_to_differ(const char *a, const char *b) {
  return *a && *b && strcmp(a, b) != 0;
}

struct gw_peer *gw_peer_original(const struct gw_peer *p, const char *boot) {
  struct gw_peer *other = stale_session(p);
  return other && (known_to_differ(other->boot, boot) || known_to_differ(other->from, p->from)) ? other : NULL;
}

static void close_stale_session(struct gw_peer *p) {
  const struct gw_peer *old = stale_session(p);
  if (!old)
    return;
  if (gw_peers_may_log(p->all, p->conn))
    log_warn("duplicate connection from a daemon: closing the older one", "peer", bus_peer_name(p->conn));
  bus_conn_cut(old->conn);
}

bool gw_peer_is_replaced(const struct gw_peer *p) {
  return p->standby || p->needs_hello || (!p->stream && stale_session(p));
}

void gw_peer_open(struct gw_peer *p, struct bus_call *call, enum gw_hello hello, uint64_t version) {
  close_stale_session(p);
  if (p->stream) { /* a second hello replaces the first */
    struct err err;
    err_set(&err, ERR_CANCELLED, "replaced by a newer hello");
    bus_fail(p->stream, &err);
  }
  api_desired_fini(&p->desired);
  api_desired_init(&p->desired, p->node);
  p->knows_group = p->needs_hello = false;
  p->sites_sent = 0;
  p->sent_version = 0; /* a proxy may serve an old table from disk: send the full table */
  p->stream = call;
  p->standby = hello == GW_STANDBY;
  p->has_version = version;
  p->behind_until = loop_now(p->all->api->loop) + GW_BEHIND_MAX;
  p->no_credit = false;
  p->all->behind |= is_behind(p);
  bus_answer_on(call, &stream_ops, p);
  send_updates(p);
}

/* ---- statistics ---- */

void gw_peers_watch_stats(struct gw_peers *peers) {
  static const struct bus_call_ops ops = {0}; /* an older daemon refuses, and sends its figures at the usual interval */
  int64_t now = loop_now(peers->api->loop);
  if (now < peers->watched_until - GATEWAY_WATCH_FOR / 2)
    return;
  peers->watched_until = now + GATEWAY_WATCH_FOR;
  Node__WatchFigures watch = NODE__WATCH_FIGURES__INIT;
  PB_SET(&watch, interval_ms, GATEWAY_WATCH_EVERY / NS_PER_MS);
  PB_SET(&watch, for_ms, GATEWAY_WATCH_FOR / NS_PER_MS);
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_WATCH_FIGURES;
  call.watch_figures = &watch;
  for (const struct gw_peer *p = peers->list; p; p = p->next)
    if (p->stream && (p->role == GW_AGENT || p->role == GW_PROXY))
      bus_call(p->conn, &call.base, 5 * NS_PER_SEC, &ops, NULL);
}

/* ---- connected peers ---- */

bool gw_peers_serve_sites(const struct gw_peers *peers) {
  for (const struct gw_peer *p = peers->list; p; p = p->next)
    if (p->role == GW_PROXY && p->stream && p->takes_sites && p->sites_acked != peers->api->sites.version)
      return false;
  return true;
}

bool gw_peers_have_proxies(const struct gw_peers *peers) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&peers->api->cache, API_NODE_STATUS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__NodeStatus *status = API_MSG(&all[i], Model__NodeStatus);
    if (status->state == MODEL__NODE_STATE__NODE_READY && !gw_peers_conn(peers, GW_PROXY, PB_STR(status->name)))
      return false;
  }
  return true;
}

bool gw_peers_have(const struct gw_peers *peers, enum gw_role role, const char *node) {
  for (const struct gw_peer *p = api_smap_get(&peers->nodes, node); p; p = p->next_of_node)
    if (p->role == role)
      return true;
  return false;
}

struct bus_conn *gw_peers_conn(const struct gw_peers *peers, enum gw_role role, const char *node) {
  for (const struct gw_peer *p = node ? api_smap_get(&peers->nodes, node) : peers->list; p; p = node ? p->next_of_node : p->next)
    if (p->role == role && p->stream)
      return p->conn;
  return NULL;
}

bool gw_peers_reports(const struct gw_peers *peers, const char *node) {
  for (const struct gw_peer *p = api_smap_get(&peers->nodes, node); p; p = p->next_of_node)
    if (p->role == GW_AGENT && p->stream && !p->standby)
      return true;
  return false;
}

void gw_peers_restart_reports(struct gw_peers *peers, const char *node) {
  struct err why;
  err_set(&why, ERR_CONFLICT, "another master has stored a report from this node: send hello again");
  for (struct gw_peer *p = api_smap_get(&peers->nodes, node); p; p = p->next_of_node) {
    if (p->role != GW_AGENT || !p->stream || p->standby)
      continue;
    bus_fail(p->stream, &why);
    p->stream = NULL;
    p->needs_hello = true;
  }
}

void gw_peers_end_reports(struct gw_peers *peers, const struct err *why) {
  for (struct gw_peer *p = peers->list; p; p = p->next) {
    if (!p->stream || p->standby || (p->role != GW_AGENT && p->role != GW_PROXY))
      continue;
    bus_fail(p->stream, why);
    p->stream = NULL;
  }
}

size_t gw_peers_count(const struct gw_peers *peers, enum gw_role role) {
  size_t count = 0;
  for (const struct gw_peer *p = peers->list; p; p = p->next)
    count += p->role == role;
  return count;
}

static void note_first_connection(struct gw_peers *peers, const struct gw_peer *p) {
  if (p->role != GW_AGENT || api_smap_has(&peers->agents_since, p->node))
    return;

  int64_t *since = api_smap_record(&peers->agents_since, p->node, sizeof *since);
  *since = loop_now(peers->api->loop);
}

void gw_peers_add(struct gw_peers *peers, struct gw_peer *p) {
  note_first_connection(peers, p);

  void **first = api_smap_slot(&peers->nodes, p->node);
  p->all = peers;
  p->next_of_node = *first;
  *first = p;
  p->next = peers->list;
  if (p->next)
    p->next->prev = p;
  peers->list = p;
}

void gw_peers_remove(struct gw_peers *peers, struct gw_peer *p) {
  void **slot = api_smap_slot(&peers->nodes, p->node); /* there since gw_peers_add() */
  struct gw_peer *first = *slot, **at = &first;
  while (*at != p)
    at = &(*at)->next_of_node;
  *at = p->next_of_node;
  *slot = first;
  if (!first)
    api_smap_take(&peers->nodes, p->node);
  if (p->prev)
    p->prev->next = p->next;
  else
    peers->list = p->next;
  if (p->next)
    p->next->prev = p->prev;
}

struct gw_peer *gw_peer_new(struct gw_peers *peers, struct bus_conn *conn, enum gw_role role, const char *node) {
  struct gw_peer *p = xcalloc(1, sizeof *p);
  p->conn = conn;
  p->role = role;
  snprintf(p->node, sizeof p->node, "%s", node);
  snprintf(p->from, sizeof p->from, "%s", bus_peer_address(conn));
  gw_peers_add(peers, p);
  api_desired_init(&p->desired, p->node);
  bus_conn_set_data(conn, p);
  return p;
}

void gw_peer_free(struct gw_peer *p) {
  gw_peers_remove(p->all, p);
  api_desired_fini(&p->desired);
  bus_conn_set_data(p->conn, NULL);
  free(p);
}

void gw_peers_init(struct gw_peers *peers, const struct api *api, const struct route_table *table) {
  *peers = (struct gw_peers){.api = api, .table = table};
}

void gw_peers_fini(struct gw_peers *peers) {
  api_smap_clear(&peers->nodes, NULL);
  api_smap_clear(&peers->gossip, pb_free);
  api_smap_clear(&peers->lines, free);
  api_smap_clear(&peers->agents_since, free);
}
