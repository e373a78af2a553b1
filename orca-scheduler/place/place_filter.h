/* The checks that exclude a node for an instance, and the texts that explain them. For place.c. Threads: pure functions. */
#ifndef ORCA_SCHEDULER_PLACE_FILTER_H
#define ORCA_SCHEDULER_PLACE_FILTER_H

#include "orca-scheduler/place/place.h"

static inline uint64_t place_room(uint64_t capacity, uint64_t used) {
  return capacity > used ? capacity - used : 0;
}

/* Runs only the checks that do not depend on the instance. */
enum place_reason place_check_state(const struct place_node *node);
enum place_reason place_check_node(const struct place_node *node, const struct place_request *request);

/* Returns the value, borrowed; NULL: the node has no such label. */
const char *place_node_label(const struct place_node *node, const char *key);
/* Returns the group that has room and leaves the least over; -1 when none has. most: the most free in a group that matches. */
int place_choose_gpu(const struct place_node *node, const Model__Gpu *wanted, bool *matches, uint32_t *most);

/* reason: the result of place_check_node(), other than PLACE_FITS. */
void place_rejection_text(const struct place_node *node, const struct place_request *request, enum place_reason reason, char out[PLACE_TEXT]);
/* For a request that no node fits: "no node fits: n1: memory: …" for one node, "none of 5 nodes fits: memory (3), labels (2)" for more. */
void place_pending_text(const struct place_table *table, const struct place_request *request, char out[PLACE_TEXT]);

#endif
