/* The node gateway (:6881): sends agents and proxies their desired state and stores their reports.
 *
 * A daemon has a conversation with every master, and reports to one of them. The records /nodes/… (Node.keys) say who may connect; a peer's node and
 * role come from its key. Agents receive their instances and proxies the route table as streams: first the full state, then changes, which are merged
 * while a peer is slow. Reports of one loop round are stored in one transaction and acknowledged when it is committed; the next reports are collected
 * meanwhile. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_H
#define ORCA_APISERVER_GATEWAY_H

#include "common/bus/bus.h"
#include "common/err.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"
#include "proto/node.pb-c.h"

struct api;
struct route_table;
struct gateway;

/* Answers an agent's question which images and volumes are needed: needed_images() of deploy/, which builds on this folder. */
typedef void gateway_needed_fn(const struct api_cache *cache, const Node__FindNeeded *what, int64_t now_ms, Node__Needed *ret);

/* Call it when the cache is complete: its content is sent to peers from then on. endpoint: "tcp://10.0.0.1:6881". */
struct gateway *gateway_open(struct api *api, struct bus *bus, const char *endpoint, gateway_needed_fn *find_needed, struct err *err);
const char *gateway_endpoint(const struct gateway *g);
void gateway_release(struct gateway *g); /* call it before the store's client is freed; accepts NULL */
void gateway_close(struct gateway *g);

/* Call it for each change of the cache (api_cache_ops.changed). */
void gateway_changed(struct gateway *g, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now);
void gateway_ca_changed(struct gateway *g); /* tells the proxies */

/* The connection of a node's agent or proxy, or of a scheduler, for bus_call(). NULL: not connected, or before its hello. Valid until the loop's next
 * callback; bus_call() keeps what it needs. */
struct bus_conn *gateway_agent(const struct gateway *g, const char *node);
struct bus_conn *gateway_proxy(const struct gateway *g, const char *node);
struct bus_conn *gateway_scheduler(const struct gateway *g);

/* Returns the time since the node's agent first connected to this process, or -1 if it never has. Reconnecting does not reset it. */
int64_t gateway_agent_known_ms(const struct gateway *g, const char *node);

#define GATEWAY_WATCH_EVERY (2 * NS_PER_SEC)
#define GATEWAY_WATCH_FOR (10 * NS_PER_SEC)
/* Makes agents and proxies report their statistics more often for GATEWAY_WATCH_FOR. Call it repeatedly while somebody watches; it sends a request
 * only after half of that time. */
void gateway_watch_stats(struct gateway *g);

/* The route table, borrowed, read-only. */
const struct route_table *gateway_routes(const struct gateway *g);

/* Whether all connected proxies serve the service's current route, or have none to serve. Streams are woken when the result may have changed. */
bool gateway_is_routed(const struct gateway *g, const char *project, const char *name);

/* Whether the proxies of all ready nodes are connected: not yet, shortly after a start. */
bool gateway_has_proxies(const struct gateway *g);
/* Whether all connected proxies serve the current api->sites. */
bool gateway_sites_served(const struct gateway *g);

/* Appends a string for each problem that a proxy reported. */
void gateway_problems(const struct gateway *g, struct api_json *json);

struct gateway_counters {
  uint64_t agents, proxies, reports, rounds, refused;
  uint64_t table_version, routes;
};
void gateway_counters(const struct gateway *g, struct gateway_counters *ret);

#endif
