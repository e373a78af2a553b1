/* The leading master's part in standby copies: it begins the passes that are due (volume_standby.h), and runs a transfer for each.
 *
 * A pass that this process has no transfer for is another leader's, and is given up. Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_PASSES_H
#define ORCA_APISERVER_VOLUMES_VOLUME_PASSES_H

#include "orca-apiserver/controllers/volumes/volume_transfer.h"

struct volume_passes {
  const struct controller_context *ctx;
  struct api_smap transfers;  /* VolumeStandby.pass → struct volume_transfer */
  void (*changed)(void *arg); /* a transfer has come further; call volume_passes_step() soon */
  void *arg;
};

void volume_passes_fini(struct volume_passes *passes); /* ends all transfers; it may be used again */
/* Returns when it has to be called again, in ms of the edit's clock; INT64_MAX: only after changes. */
int64_t volume_passes_step(struct volume_passes *passes, struct volume_edit *edit);

#endif
