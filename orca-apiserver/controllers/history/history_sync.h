/* Copies the metrics history from the other masters.
 *
 * A round visits each master in turn: it connects to the node gateway, lists the segments, fetches those whose checksum differs, one at a time,
 * and disconnects. Every master runs its own rounds, so nothing is pushed. Threads: the loop's. */
#ifndef ORCA_APISERVER_HISTORY_SYNC_H
#define ORCA_APISERVER_HISTORY_SYNC_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/history.h"

struct history_sync;

struct history_sync *history_sync_new(const struct controller_context *ctx, struct history *history); /* borrows both */
void history_sync_free(struct history_sync *sync);
/* Starts a round now, unless one is running. */
void history_sync_start(struct history_sync *sync);
/* Responds to another master. Returns false, and leaves the call open, if the request is not about metrics. */
bool history_sync_respond(struct history_sync *sync, const Node__Call *request, struct bus_call *call);

#endif
