/* What must hold at every step of a simulation. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_CHECKS_H
#define ORCA_TESTS_SIM_HOUSE_CHECKS_H

#include "tests/sim/house/engine.h"
#include "tests/sim/house/house.h"

void checks_begin(struct house_result *result);
void checks_end(void);
void checks_step(void);
void checks_changed(const char *key, const uint8_t *value, size_t len); /* in the store; value NULL: deleted */
void checks_started(const struct engine *engine, struct engine_container *container);
struct node;
void checks_requested(const struct node *by, const char *instance, uint64_t version); /* a proxy has sent it a request */
/* Soon after the last fault, before a periodic full report can hide a lost one. */
void checks_reported(void);
/* Faults have stopped long ago: everything is as people want it. drained: nothing runs on this node; NULL: none. */
void checks_settled(const struct node *drained);

#endif
