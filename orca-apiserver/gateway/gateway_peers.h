/* The gateway's peers: connected daemons and their streams. After its hello a peer's stream carries the full state, then changes, which are merged
 * while the peer is slow. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_PEERS_H
#define ORCA_APISERVER_GATEWAY_PEERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/overlay/overlay.h"
#include "orca-apiserver/gateway/desired_state.h"
#include "orca-apiserver/state/smap.h"

struct api;
struct route_table;

enum gw_role { GW_AGENT = 1, GW_PROXY, GW_KEEPER, GW_SCHEDULER };

struct gw_peer {
  struct gw_peers *all;
  struct bus_conn *conn;
  enum gw_role role;
  char node[64];
  char boot[40];              /* its machine's boot, by its hello; "": an earlier release's */
  char from[BUS_ADDRESS_MAX]; /* the address that it has connected from; "": not known */
  bool is_copy;               /* its hello was refused, since another machine is connected with its key */
  int64_t copied_at;          /* when another machine with the same key was refused first; 0: never */
  bool copy_reported;         /* an event says so */
  struct bus_call *stream;    /* NULL: no hello yet */
  bool standby;               /* it reports to another master: its stream stays empty */
  bool needs_hello;           /* another master has stored a report since its hello: one that arrives now may be older */
  bool no_credit;             /* it has no credit now */
  uint64_t has_version;       /* of the store's revisions, from another master: nothing older is sent until `behind_until` */
  int64_t behind_until;
  struct api_desired desired;
  uint64_t sent_version;           /* of the route table */
  struct overlay_range sent_range; /* agents: of the addresses of services */
  bool sent_only_further_names;
  uint64_t sites_sent, sites_acked;
  bool takes_sites, takes_targets;
  bool knows_group; /* agents: of gossip */
  struct gw_peer *next, *prev;
  struct gw_peer *next_of_node;
};

struct gw_peers {
  const struct api *api;           /* borrowed */
  const struct route_table *table; /* the routes for proxies; borrowed */
  struct gw_peer *list;
  struct api_smap nodes;        /* node → the first of its peers */
  struct api_smap lines;        /* peer → struct gw_lines *, how much the log has had of its comings and goings */
  struct api_smap gossip;       /* gossip_groups.h */
  struct api_smap agents_since; /* node → int64_t *, loop_now() at its agent's first connection */
  bool behind;                  /* a peer may have a newer state than this master */
  int64_t watched_until;        /* figures come faster until then */
};

void gw_peers_init(struct gw_peers *peers, const struct api *api, const struct route_table *table);
void gw_peers_fini(struct gw_peers *peers); /* once all peers are gone */

/* Allocates the data of a new connection. */
struct gw_peer *gw_peer_new(struct gw_peers *peers, struct bus_conn *conn, enum gw_role role, const char *node);
void gw_peer_free(struct gw_peer *p); /* the conversation is over */
/* The parts of both that don't concern the connection. */
void gw_peers_add(struct gw_peers *peers, struct gw_peer *p);
void gw_peers_remove(struct gw_peers *peers, struct gw_peer *p);

enum gw_hello { GW_REPORTS, GW_STANDBY };
/* Call it for a peer's hello: `call` becomes its stream, which starts with the full state. Replaces an earlier stream of this or an older connection.
 * version: of the newest state that the peer has; if this master is behind, it waits for a while. */
void gw_peer_open(struct gw_peer *p, struct bus_call *call, enum gw_hello hello, uint64_t version);
/* The connected peer of another machine that has the same key, as a copied machine does: it has another boot, or has connected from another
 * address. NULL: there is none. */
struct gw_peer *gw_peer_original(const struct gw_peer *p, const char *boot);
/* Whether the peer has sent no hello as the one that reports here, but another connection of its node and role has sent one. */
bool gw_peer_is_replaced(const struct gw_peer *p);
#define GW_BEHIND_MAX (5 * NS_PER_SEC)

void gw_peers_send_updates(struct gw_peers *peers); /* whatever each has still to hear */
/* Marks as changed, for the node's agent: an instance (PROJECT/NAME.NUMBER); for all agents: the settings of cluster.toml. */
void gw_peers_mark(struct gw_peers *peers, const char *node, const char *instance);
void gw_peers_mark_volume_tasks(struct gw_peers *peers, const char *node);
void gw_peers_mark_cluster(struct gw_peers *peers);
void gw_peers_mark_overlay(struct gw_peers *peers); /* nodes or networks have changed */
/* Call it when a node's record changes: marks the agents whose gossip group changes with it. */
void gw_peers_follow_node(struct gw_peers *peers, const Model__Node *old, const Model__Node *now);
/* See gateway_watch_stats(). */
void gw_peers_watch_stats(struct gw_peers *peers);

/* Whether the proxies of all ready nodes are connected. */
bool gw_peers_have_proxies(const struct gw_peers *peers);
/* Whether all proxies that support them have acknowledged the newest api->sites. */
bool gw_peers_serve_sites(const struct gw_peers *peers);

/* Whether the node has a connection of this role, with or without a hello. */
bool gw_peers_have(const struct gw_peers *peers, enum gw_role role, const char *node);
/* A connection that has sent its hello; node NULL: of any node. NULL: none. */
struct bus_conn *gw_peers_conn(const struct gw_peers *peers, enum gw_role role, const char *node);
/* Whether the node's agent reports to this master. */
bool gw_peers_reports(const struct gw_peers *peers, const char *node);
/* Closes the agent's stream and rejects its status reports until it sends a new AgentHello, which a full report follows. */
void gw_peers_restart_reports(struct gw_peers *peers, const char *node);
/* Ends the conversations of daemons that report here; they turn to another master. */
void gw_peers_end_reports(struct gw_peers *peers, const struct err *why);
size_t gw_peers_count(const struct gw_peers *peers, enum gw_role role);

/* Whether to log this connect or disconnect; counts the log lines of the peer. */
bool gw_peers_may_log(struct gw_peers *peers, const struct bus_conn *conn);

#endif
