#include "orca-apiserver/gateway/gateway_node_timeouts.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/mutant.h"
#include "common/spec/node_faults.h"
#include "orca-apiserver/gateway/gateway_links.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/rest/api.h"

#define NODE_TTL_MS 1000u            /* default of [cluster] node_ttl */
#define NODES_PER_SECOND 500u        /* whose heartbeats a master reads; gossip finds failures sooner */
#define NEXT_MASTER (30 * NS_PER_MS) /* masters store what they all see one after the other, so that the first one is enough */

struct gw_node_timeout {
  int64_t since, grace;
  bool lost; /* a daemon has disconnected just now, and may not have been noticed by all masters: see node_links.h */
};

void gw_node_timeouts_init(struct gw_node_timeouts *lost, const struct api *api, const struct gw_peers *peers) {
  *lost = (struct gw_node_timeouts){.api = api, .peers = peers};
}

void gw_node_timeouts_fini(struct gw_node_timeouts *lost) {
  api_smap_clear(&lost->nodes, free);
}

/* The loop time at which the node becomes unreachable: [cluster] node_ttl after its agent disconnected, but not within `grace`. */
static int64_t unreachable_at(const struct gw_node_timeouts *lost, const struct gw_node_timeout *node) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&lost->api->cache, NULL);
  char own_key[KEY_MAX];
  key_named(own_key, KEY_MASTERS, lost->api->config->name);
  uint64_t ms = cluster ? PB_GET(cluster, node_ttl_ms, NODE_TTL_MS) : NODE_TTL_MS;
  int64_t ttl = ms < INT64_MAX / NS_PER_MS / 2 ? (int64_t)ms * NS_PER_MS : INT64_MAX / 2;
  int64_t turn = (int64_t)api_smap_lower(&lost->api->cache.tables[API_MASTERS], own_key) * NEXT_MASTER;
  return node->since + (ttl > node->grace ? ttl : node->grace) + turn;
}

static int64_t start(struct gw_node_timeouts *lost, const char *node, int64_t grace, bool disconnected) {
  struct gw_node_timeout *entry = api_smap_record(&lost->nodes, node, sizeof *entry);
  *entry = (struct gw_node_timeout){.since = loop_now(lost->api->loop), .grace = grace, .lost = disconnected};
  return unreachable_at(lost, entry);
}

uint32_t gw_long_heartbeat_ms(const struct api *api) {
  size_t ms = api->cache.tables[API_NODES].count * 1000 / NODES_PER_SECOND;
  return ms <= 1000 ? 0 : ms < BUS_HEARTBEAT_MAX_MS ? (uint32_t)ms : BUS_HEARTBEAT_MAX_MS;
}

int64_t gw_node_timeouts_start(struct gw_node_timeouts *lost, const char *node) {
  return start(lost, node, 2 * NS_PER_MS * gw_long_heartbeat_ms(lost->api), true); /* daemons wait up to one before they reconnect */
}

int64_t gw_node_timeouts_follow_status(struct gw_node_timeouts *lost, const Model__NodeStatus *old, const Model__NodeStatus *now) {
  bool has_other_masters = lost->api->cache.tables[API_MASTERS].count > 1;
  if (!has_other_masters || node_status_is_ready(old) || !node_status_is_ready(now))
    return INT64_MAX;

  return start(lost, PB_STR(now->name), GW_LINKS_TTL, false);
}

static bool is_connected(const struct gw_node_timeouts *lost, enum gw_role role, const char *node, bool disconnected) {
  const struct api_cache *cache = &lost->api->cache;
  const char *self = lost->api->config->name;
  return gw_peers_have(lost->peers, role, node) ||
         (!MUTANT(ONE_MASTER) && (role == GW_AGENT ? node_links_agent_elsewhere(cache, self, node, disconnected)
                                                   : node_links_proxy_elsewhere(cache, self, node, disconnected)));
}

/* Restarts the node's timeout. The new grace period is `grace` or the rest of the current one, whichever is longer. */
static int64_t extend(struct gw_node_timeouts *lost, const char *node, int64_t grace) {
  const struct gw_node_timeout *running = api_smap_get(&lost->nodes, node);
  int64_t remaining = running ? running->since + running->grace - loop_now(lost->api->loop) : 0;
  return start(lost, node, remaining > grace ? remaining : grace, false);
}

int64_t gw_node_timeouts_start_absent(struct gw_node_timeouts *lost, int64_t grace) {
  int64_t next = INT64_MAX;
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&lost->api->cache, API_NODE_STATUS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__NodeStatus *s = API_MSG(&all[i], Model__NodeStatus);
    if ((s->state != MODEL__NODE_STATE__NODE_READY && !PB_GET(s, machine_answers, false)) || is_connected(lost, GW_AGENT, PB_STR(s->name), false))
      continue;
    int64_t at = extend(lost, PB_STR(s->name), grace);
    next = at < next ? at : next;
  }
  return next;
}

int64_t gw_node_timeouts_check(struct gw_node_timeouts *lost, struct api_report_batch *round) {
  int64_t now = loop_now(lost->api->loop), next = INT64_MAX;
  for (size_t i = 0; i < lost->nodes.count;) {
    char node[64];
    const struct gw_node_timeout *entry = lost->nodes.list[i].value;
    int64_t at = unreachable_at(lost, entry);
    snprintf(node, sizeof node, "%s", lost->nodes.list[i].key);
    /* While its proxy is connected the machine has not disappeared, and a master on it may be believed. */
    bool here = is_connected(lost, GW_AGENT, node, entry->lost && !is_connected(lost, GW_PROXY, node, true));
    if (!here && now < at) {
      next = at < next ? at : next;
      i++;
      continue;
    }
    if (!here && api_cache_node(&lost->api->cache, node, NULL))
      api_report_batch_set_unreachable(round, node, is_connected(lost, GW_PROXY, node, entry->lost), api_now_ms(lost->api));
    free(api_smap_take(&lost->nodes, node));
  }
  return next;
}
