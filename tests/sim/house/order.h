/* Lives with a chain of dependencies: a database, a one-shot service, a migration that waits for the database, an application that waits for both,
 * and a service that starts after it. Nothing starts before what it waits for, and what has completed does not run again. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_ORDER_H
#define ORCA_TESTS_SIM_HOUSE_ORDER_H

#include "tests/sim/house/engine.h"

void order_begin(bool active);
void order_changed(const char *key, const uint8_t *value, size_t len); /* as checks_changed() */
void order_started(const struct engine_container *container);
void order_finished(const struct engine_container *container); /* by itself, with 0 */

/* ---- only in such lives ---- */

void order_act(void);
void order_repair(void); /* a deploy with good revisions */
void order_settled(void);

#endif
