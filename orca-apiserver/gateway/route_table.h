/* The route table for proxies, and its delivery to proxies and agents. route_derive.h derives each route.
 *
 * The table's version is the revision of the store that it was derived from, so that it means the same to all masters. Each route has the version of
 * its last change: a proxy that was sent version N receives all routes that changed after N, however slow it is, and no queue is needed.
 *
 * Draining: an instance has drained when it is in no route, and every proxy that is connected to some master, or was to this one within the last
 * API_PROXY_GRACE and whose machine is not lost, has acknowledged a version in which it drains and doesn't list it as draining. A proxy that hasn't
 * connected since this process started may still serve an older table from its disk, so the first instances wait for API_PROXY_GRACE after the start.
 * If its service has an address, the agents that are connected to this master must have acknowledged such a version, too.
 * Threads: one owner; no I/O, no clock: `now` is the loop's time. */
#ifndef ORCA_APISERVER_ROUTE_TABLE_H
#define ORCA_APISERVER_ROUTE_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/overlay/overlay.h"
#include "orca-apiserver/gateway/route_derive.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

#define API_PROXY_GRACE INT64_C(10000000000) /* ns */
#define API_TOMBSTONES_MAX 4096

struct api_proxy {
  char name[64]; /* the node's */
  bool connected, acked_any;
  uint64_t acked;
  struct api_smap draining; /* PROJECT/NAME.NUMBER */
  int64_t lost_at;
  char fault[256];             /* the problem it reported; "": none */
  int64_t certificate_ends_ms; /* of the API's certificate there; 0: it has none */
};
struct route_table {
  uint64_t first, version;   /* this process's first; the newest */
  uint64_t next;             /* the version that changes get now: route_table_begin() */
  uint64_t settings_version; /* when cluster.toml last changed */
  uint64_t forgotten;        /* removals up to this version are forgotten: older proxies get the full table */
  struct api_smap routes;    /* PROJECT/NAME → its route, or its removal */
  struct api_smap proxies;   /* node → struct api_proxy */
  struct api_smap agents;    /* node → the uint64_t version of the targets in its kernel */
  struct route_asked asked;  /* as of route_table_begin() */
  bool local_dns;            /* of node.toml; set by the owner */
  size_t removed_count;
  size_t with_further_names; /* routes */
  int64_t began;
};

void route_table_init(struct route_table *t, uint64_t revision, int64_t now);
void route_table_fini(struct route_table *t);

/* Changes until the next call are those up to this revision of the store. */
void route_table_begin(struct route_table *t, uint64_t revision);
/* Makes proxies acknowledge the revision, though it may have changed no route. */
void route_table_advance(struct route_table *t);

/* Derives the route of one service again. True: the table changed. */
bool route_table_update(struct route_table *t, const struct api_cache *cache, const char *project, const char *name);
/* The route of PROJECT/NAME, borrowed (NULL: none), the version of its last change, and whether a proxy still finishes requests of an instance. */
const Node__Route *route_table_get(const struct route_table *t, const char *service);
uint64_t route_table_changed_at(const struct route_table *t, const char *service);
bool route_table_proxy_drains(const struct api_proxy *proxy, const char *instance);
void route_table_settings_changed(struct route_table *t);

/* The changes for a proxy that has version `since`; 0: the full table. NULL: no changes. Borrows from the table and the cache. */
Node__RouteTable *route_table_changes_since(const struct route_table *t, const struct api_cache *cache, uint64_t since);
void route_table_changes_free(Node__RouteTable *message);
/* The same for an agent: where the addresses of services lead. range: of the pool, if any address is in use; after its change, ask for all. */
Node__ServiceTargets *route_table_targets_since(const struct route_table *t, struct overlay_range range, uint64_t since);
void route_table_targets_free(Node__ServiceTargets *message);
/* version 0: drains do not wait for this agent. */
void route_table_agent_ack(struct route_table *t, const char *node, uint64_t version);

/* Whether a proxy's version is a revision. Earlier releases counted from the wall clock's milliseconds on. */
bool route_table_is_revision(uint64_t version);

void route_table_proxy_up(struct route_table *t, const char *node);
void route_table_proxy_ack(struct route_table *t, const char *node, uint64_t version, char *const *draining, size_t count);
/* Stores the problem that a proxy reported; "": none. True: it is a new one. */
bool route_table_proxy_fault(struct route_table *t, const char *node, const char *fault);
void route_table_proxy_down(struct route_table *t, const char *node, int64_t now);

/* Whether an instance has drained. master: this one's name. If only time is missing, *again gets the time of the next check, else INT64_MAX. */
bool route_table_drained(const struct route_table *t, const struct api_cache *cache, const char *master, const Model__Instance *instance, int64_t now,
                         int64_t *again);

#endif
