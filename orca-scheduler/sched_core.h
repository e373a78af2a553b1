/* The scheduler as a pure state machine: step(state, event, now) → actions.
 *
 * Events come from the mirror (put, delete, synced); RUN computes decisions. Actions are writes for one transaction, which the core has already
 * applied to its own state. The caller must:
 *   1. pass on the mirror's events as they arrive;
 *   2. send RUN at the end of a round, while it is the leader, the state is synced and no transaction is in flight;
 *   3. commit the actions as one transaction, and send RUN again only after the mirror has reached its revision;
 *   4. when the transaction failed or its outcome is unknown: fence it by acquiring the leadership again, and start with a new core.
 * RUN returns no actions when nothing has changed. `more`: the transaction is full; send RUN again after it.
 *
 * Ownership: actions belong to the caller's sched_actions, reused from step to step. Threads: none. Times: Unix ms, from a clock that does not
 * jump. */
#ifndef ORCA_SCHEDULER_SCHED_CORE_H
#define ORCA_SCHEDULER_SCHED_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "orca-scheduler/sched_run.h"
#include "proto/node.pb-c.h"

enum sched_event_kind { SCHED_EVENT_PUT, SCHED_EVENT_DELETE, SCHED_EVENT_SYNCED, SCHED_EVENT_RUN };

struct sched_event {
  enum sched_event_kind kind;
  const char *key;      /* PUT, DELETE */
  const uint8_t *value; /* PUT */
  size_t len;
  int64_t wall_ms; /* RUN: the wall clock, for schedules; 0: the same as now */
};

struct sched_core;
struct sched_core *sched_core_new(void);
void sched_core_free(struct sched_core *core);
/* Sets the function that loads time zones. Without it only UTC is available. */
void sched_core_zones(struct sched_core *core, struct zone *(*load)(const char *name, struct err *err));
/* Returns a copy of the core for simulations (plan.h), in which rollouts do not time out. The caller frees it. */
struct sched_core *sched_core_copy(const struct sched_core *core, const Node__Plan *ask, int64_t now_ms);
void sched_core_set(struct sched_core *core, const char *key, const void *message, int64_t now_ms); /* sched_state_set() on such a copy */
const struct sched_state *sched_core_state(const struct sched_core *core);                          /* read-only; valid until the next step */

/* Returns -1 when a PUT or DELETE is malformed (it is ignored). */
int sched_core_step(struct sched_core *core, const struct sched_event *event, int64_t now_ms, struct sched_actions *actions, struct err *err);

#endif
