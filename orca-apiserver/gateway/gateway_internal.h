/* Shared by the gateway's own files only.
 *
 * gateway.c opens and closes the gateway, authenticates peers and ends each loop round; gateway_calls.c handles calls of peers; gateway_changes.c
 * turns changes of the cache into updates for peers. The other modules have headers of their own. */
#ifndef ORCA_APISERVER_GATEWAY_INTERNAL_H
#define ORCA_APISERVER_GATEWAY_INTERNAL_H

#include "common/loop.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/gateway_links.h"
#include "orca-apiserver/gateway/gateway_node_timeouts.h"
#include "orca-apiserver/gateway/gateway_peers.h"
#include "orca-apiserver/gateway/gateway_reports.h"
#include "orca-apiserver/gateway/gateway_suspects.h"
#include "orca-apiserver/gateway/network_indexes.h"
#include "orca-apiserver/gateway/node_keys.h"
#include "orca-apiserver/gateway/report_batch.h"
#include "orca-apiserver/gateway/route_table.h"

struct gw_changes {                /* gateway_changes.c's */
  struct api_smap dirty_services;  /* PROJECT/NAME: their routes must be derived again */
  struct api_smap draining;        /* PROJECT/NAME.NUMBER of instances that drain */
  uint64_t revision;               /* the newest that may have changed routes */
  bool settings;                   /* what the route table says besides routes has changed */
  bool drains;                     /* an instance began to drain: proxies acknowledge it, also if it had no route */
  bool notify_peers, check_drains; /* at the end of this round */
};

struct gateway {
  struct api *api;
  gateway_needed_fn *find_needed;
  struct bus_listener *listener;
  struct loop_hook hook;
  struct loop_timer timer; /* grace periods */
  struct route_table table;
  struct api_report_batch round;
  struct api_smap keys; /* node_keys.h */
  struct gw_peers peers;
  struct gw_links links;
  struct gw_node_timeouts lost;
  struct gw_suspects suspects;
  struct gw_reports reports;
  struct gw_changes changes;
  struct gw_network_indexes networks;
  uint64_t refused; /* calls */
};

/* gateway.c: checks grace periods at this loop time or earlier; INT64_MAX: no check needed. */
void gw_schedule_check(struct gateway *g, int64_t at);

/* gateway_calls.c: bus_conn_ops.call of a gateway. */
void gw_peer_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len);
/* Passes a call from another master's API server to the controllers, or rejects it. */
void gw_master_call(struct api *api, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len);

/* gateway_changes.c */
void gw_changes_mark_all(struct gateway *g); /* marks all that the cache contains as changed */
void gw_changes_fini(struct gw_changes *changes);
void gw_changes_mark_drains(struct gateway *g); /* an instance may have finished draining: checks them at the end of this round */
void gw_changes_end_round(struct gateway *g);   /* derives routes, finishes drains, sends updates to peers */

#endif
