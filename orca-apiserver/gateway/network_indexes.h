/* Gives each network of containers, and each set of them, its index in the private network of all nodes, when the first of its instances is placed
 * (common/overlay).
 *
 * The index is the key (/networks/INDEX), so that two apiservers can't give it to two networks. Threads: the loop's. */
#ifndef ORCA_APISERVER_NETWORK_INDEXES_H
#define ORCA_APISERVER_NETWORK_INDEXES_H

#include <stdbool.h>

#include "common/err.h"
#include "common/loop.h"
#include "orca-apiserver/state/cache.h"

struct api;

struct gw_network_indexes {
  struct api *api;         /* borrowed */
  struct api_smap missing; /* name → the Model__Network that lacks its index */
  struct loop_timer again;
  bool in_flight;
};

void gw_network_indexes_init(struct gw_network_indexes *indexes, struct api *api);
void gw_network_indexes_fini(struct gw_network_indexes *indexes);
/* Call it for each instance that has a node. */
void gw_network_indexes_add(struct gw_network_indexes *indexes, const Model__Instance *instance);
/* Stores what is missing. */
void gw_network_indexes_end_round(struct gw_network_indexes *indexes);

/* Returns the smallest free index, or, when all are taken, that of a network without instances; 0: there is none. *ret_mod: of the record that the
 * new one replaces, or 0. A pure function. */
uint32_t api_network_free_index(const struct api_cache *cache, uint64_t *ret_mod);
/* How many networks can still get an index; it stops to count at `enough`. */
size_t api_network_free_indexes(const struct api_cache *cache, size_t enough);
bool api_network_has_index(const struct api_cache *cache, const char *name);

#endif
