/* The leader's part in snapshots: it starts a run (snapshot_run.h) for each, and stores the result.
 *
 * A new leader first records itself as the runner, which invalidates its predecessor's result, and then starts over. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_VOLUMES_VOLUME_SNAPSHOTS_H
#define ORCA_APISERVER_CONTROLLERS_VOLUMES_VOLUME_SNAPSHOTS_H

#include "orca-apiserver/controllers/volumes/snapshot_run.h"

struct volume_snapshots {
  const struct controller_context *ctx;
  const char *runner;         /* identifies this process; borrowed */
  struct api_smap runs;       /* PROJECT/ID → struct snapshot_run */
  void (*changed)(void *arg); /* call volume_snapshots_step() soon */
  void *arg;
};

void volume_snapshots_fini(struct volume_snapshots *snapshots); /* ends all runs; it may be used again */
void volume_snapshots_step(struct volume_snapshots *snapshots, struct volume_edit *edit);

#endif
