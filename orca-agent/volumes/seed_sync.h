/* Receives sync requests (SyncSeed in node.proto) into STATE_DIR/agent/seed-sync, and runs seed_stage() on each in a tool container.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_SEED_SYNC_H
#define ORCA_AGENT_VOLUMES_SEED_SYNC_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

struct volume_context;

/* Answers the call, now or later. */
void seed_sync_put(struct volume_context *ctx, struct bus_call *call, const Node__SyncSeed *piece);
void seed_syncs_close(struct volume_context *ctx); /* after Docker's calls have ended */

#endif
