/* Fills the copies of one snapshot, by running the snapshot tool (orca-agent/snapshots/snapshot_tool.h) on the nodes of its volumes.
 *
 * The steps are open, copy, flush, copy again, pause, finish, resume and seal. Each begins when all nodes have completed the previous one, so all
 * writers are paused while any node copies the last changes. An interrupted attempt starts over. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_VOLUMES_SNAPSHOT_RUN_H
#define ORCA_APISERVER_CONTROLLERS_VOLUMES_SNAPSHOT_RUN_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/volumes/volume_snapshot.h"

/* `ended` is called when the status is no longer COPYING, and never before this returns. */
struct snapshot_run *snapshot_run_start(const struct controller_context *ctx, const struct volume_group *group, void (*ended)(void *arg), void *arg);
const struct volume_snapshot_status *snapshot_run_status(const struct snapshot_run *run);
/* Returns the size of the largest database that the node has copied, or 0. */
uint64_t snapshot_run_database_bytes(const struct snapshot_run *run, const char *node);

/* The nodes resume the writers and remove their containers. Accepts NULL. */
void snapshot_run_free(struct snapshot_run *run);

#endif
