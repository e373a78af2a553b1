/* Receives sync requests (SyncSeed in node.proto) into STATE_DIR/agent/seed-sync, and runs seed_stage() on each in a tool container.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_SEED_SYNC_H
#define ORCA_AGENT_VOLUMES_SEED_SYNC_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

struct agent;

/* Answers the call, now or later. */
void seed_sync_put(struct agent *a, struct bus_call *call, const Node__SyncSeed *piece);
void seed_syncs_close(struct agent *a); /* after Docker's calls have ended */

#endif
