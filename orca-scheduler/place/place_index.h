/* Finds a node within 2 % of the best fit without reading every node.
 *
 * The index is a crit-bit tree. A node's key is its size class, then the used shares of its memory and CPU in Z-order, then its number, so a subtree
 * holds similar nodes, and the tree depends only on its contents. Each subtree has the maxima of its nodes' free resources, used shares and
 * vacancies. A search is a branch and bound over them; the caller judges each node that it reaches. The bounds that a search has learned serve the
 * next instances of the same service, so an excluded node is judged once for all of them.
 *
 * Cost: an update takes the depth of the tree. A search also reads the excluded nodes that would fit better than its result. Threads: none. */
#ifndef ORCA_SCHEDULER_PLACE_INDEX_H
#define ORCA_SCHEDULER_PLACE_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PLACE_OF_MEMORY, PLACE_OF_CPU, PLACE_RESOURCES };

struct place_load {
  double free[PLACE_RESOURCES];
  double share[PLACE_RESOURCES]; /* in use, in thousandths of the node */
  double scale[PLACE_RESOURCES]; /* thousandths of the node for each unit */
  uint32_t vacancy;              /* the highest score that an instance without a reservation can get here */
  uint64_t labels;               /* a Bloom filter */
};

#define PLACE_EXCLUDED ((struct place_rank){.spread_count = UINT32_MAX, .own = UINT32_MAX})
struct place_rank {
  uint32_t spread_count; /* instances of the service on the node, or with its value of the label that the spec names */
  uint32_t score;        /* more is better: the mean of both shares with the instance, or the vacancy if it needs nothing */
  uint32_t own;          /* instances of the service on the node */
};
bool place_ranks_higher(struct place_rank a, struct place_rank b);

struct place_query {
  double need[PLACE_RESOURCES];
  uint64_t labels;       /* bits that a node must have */
  uint32_t least_spread; /* no node that fits has a lower spread_count */
  bool continues;        /* the need is that of the last search, and only nodes that were set since then can rank higher than they did */
  struct place_rank (*rank)(const void *arg, size_t number);
  const void *arg;
};

struct place_index;
struct place_index *place_index_new(size_t count);                                             /* for the numbers below count, which is below 2^28 */
void place_index_free(struct place_index *index);                                              /* accepts NULL */
void place_index_set(struct place_index *index, size_t number, const struct place_load *load); /* NULL: the node takes no instances */
/* Returns the number of a node with the lowest spread_count and at least 98 % of the best score among those; SIZE_MAX when all are excluded. */
size_t place_index_search(struct place_index *index, const struct place_query *query);

#endif
