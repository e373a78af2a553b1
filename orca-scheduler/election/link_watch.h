/* Finds the masters that have a working API server, from the records /node-links/NODE/MASTER. They expire with the API server's lease.
 *
 * It has its own mirror: a store older than 0.9.0 denies the scheduler these records, which must not stop scheduling during an upgrade.
 * Threads: the loop's. */
#ifndef ORCA_SCHEDULER_ELECTION_LINK_WATCH_H
#define ORCA_SCHEDULER_ELECTION_LINK_WATCH_H

#include <stdbool.h>

#include "common/storec/storec.h"

struct link_watch;

/* `changed` is called when a result of link_watch_has_master() may have changed. */
struct link_watch *link_watch_new(struct storec *store, void (*changed)(void *arg), void *arg);
/* Returns whether the master's API server is connected to a node. Returns false while the store cannot be read. */
bool link_watch_has_master(const struct link_watch *watch, const char *master);
void link_watch_free(struct link_watch *watch); /* accepts NULL */

#endif
