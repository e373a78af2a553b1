/* Writes this master's records /node-links/NODE/MASTER, which tell the other masters with which daemons it has a conversation.
 *
 * They are bound to a lease, which ends when this process has had no contact with the store for GW_LINKS_TTL: then the others count its conversations
 * no longer, and it must not take reports either. When it has the lease again, its cache has to catch up first: an agent that has just started would
 * run what has long been replaced elsewhere. Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_LINKS_H
#define ORCA_APISERVER_GATEWAY_LINKS_H

#include <stdbool.h>

#include "common/err.h"
#include "common/storec/storec.h"
#include "orca-apiserver/gateway/gateway_peers.h"
#include "orca-apiserver/gateway/route_table.h"

#define GW_LINKS_TTL (5 * NS_PER_SEC)

struct gw_links {
  struct api *api; /* borrowed, like these */
  const struct gw_peers *peers;
  const struct route_table *table;
  void (*lost)(void *arg); /* the lease has ended */
  void *arg;
  struct storec_lease *lease; /* NULL: without a store, in tests */
  uint64_t lease_id;          /* 0: not held, or the cache has not caught up */
  uint64_t granted;           /* the lease that waits for the cache; 0: none */
  uint64_t current;           /* the store's revision after it was granted; 0: not known yet */
  struct loop_timer ask;      /* for that revision, again */
  bool writing, drains;
  bool unsure;             /* a transaction failed under this lease, and may still be carried out */
  struct api_smap changed; /* nodes whose record may have changed */
  struct api_smap written; /* node → the record in the store, Model__NodeLink */
  struct loop_timer again;
};

void gw_links_open(struct gw_links *l); /* the first five fields are set */
void gw_links_close(struct gw_links *l);

/* A connection, a hello or an acknowledgement of a daemon of this node has come or gone. */
void gw_links_changed(struct gw_links *l, const char *node);
/* Whether any instance drains: only then other masters are told what proxies acknowledge. */
void gw_links_set_drains(struct gw_links *l, bool drains);
/* The store has another record of this master and the node now; NULL: none. */
void gw_links_stored(struct gw_links *l, const char *node, const Model__NodeLink *record);
/* Lets a transaction fail if this master has no contact with the store meanwhile, and what it says of nodes is old. */
void gw_links_bind(const struct gw_links *l, struct storec_txn *txn);
void gw_links_end_round(struct gw_links *l); /* writes what has changed in the loop's round */
/* Whether daemons may report to this master: it is the only one, or it holds the lease. */
bool gw_links_may_take_reports(const struct gw_links *l);

#endif
