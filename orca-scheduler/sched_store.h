/* Connects the scheduler's core to the store: mirrors the records that it needs, holds the leadership, commits its decisions.
 *
 * Leadership is the key /leader/scheduler, bound to a lease of this process and written only where it is absent or this node's own (one process per
 * node: main.c holds a lock), or to replace a leader without an API server. Every transaction compares its mod_revision, so that a new leader fences
 * all transactions of the former one. A scheduler that is not the leader only mirrors. One transaction is in flight at a time; the next one is
 * computed after the mirror has received the last one. After a failed or unknown outcome the scheduler acquires the leadership again, which fences
 * that transaction, and reloads its state from the store. Threads: the loop's. */
#ifndef ORCA_SCHEDULER_SCHED_STORE_H
#define ORCA_SCHEDULER_SCHED_STORE_H

#include <stddef.h>

#include "common/bus/bus.h"
#include "common/err.h"
#include "common/loop.h"
#include "orca-scheduler/sched_core.h"

struct sched_store;

struct sched_store_config {
  const char *node; /* this node's name; copied */
  const struct bus_address *stores;
  size_t store_count;
  void (*status)(void *arg, const char *text); /* reports the status line for systemd; may be NULL */
  void *status_arg;
};
struct sched_store *sched_store_new(struct loop *loop, struct bus *bus, const struct sched_store_config *config, struct err *err);
/* Returns the core for reading, also while another scheduler is the leader. NULL while it is not synced with the store. */
const struct sched_core *sched_store_core(const struct sched_store *s);
int64_t sched_store_now_ms(const struct sched_store *s); /* the core's time */
void sched_store_free(struct sched_store *s);            /* releases the leadership */

#endif
