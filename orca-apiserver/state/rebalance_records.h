/* Reads what rebalance.h decides by from the records, and writes its moves. A move is in its service's record (Service.move), and the scheduler
 * replaces the instance. Threads: the loop's. */
#ifndef ORCA_APISERVER_REBALANCE_RECORDS_H
#define ORCA_APISERVER_REBALANCE_RECORDS_H

#include "orca-apiserver/state/rebalance.h"
#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/stats.h"

#define REBALANCE_MOVES_MAX 32u

struct rebalance_figures { /* names are borrowed from the cache */
  struct rebalance_node *nodes;
  size_t node_count;
  struct rebalance_instance *instances;
  size_t instance_count;
  int64_t last_move_ms;
};

/* [rebalance] with its defaults; at most REBALANCE_MOVES_MAX moves. */
void rebalance_read_rules(const struct api_cache *cache, bool asked, struct rebalance_rules *ret);
void rebalance_read_figures(const struct api_cache *cache, const struct api_stats *stats, struct rebalance_figures *ret);
void rebalance_figures_fini(struct rebalance_figures *figures);
/* Adds the move and its event to the transaction. actor: a token's name; NULL: the apiserver itself. */
void rebalance_put_move(struct record_writer *writer, const char *actor, const struct rebalance_figures *figures, const struct rebalance_move *move,
                        struct storec_txn *txn);

#endif
