/* Copies the volumes of a move from their node into the new copies on another one, through this master: everything while the services run, then what
 * has changed, and after volume_transfer_finish() the rest. Then it compares both sides and has the new copies written to disk.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_TRANSFER_H
#define ORCA_APISERVER_VOLUMES_VOLUME_TRANSFER_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

enum transfer_state { TRANSFER_MEASURING, TRANSFER_COPYING, TRANSFER_COPIED, TRANSFER_FINISHING, TRANSFER_DONE, TRANSFER_FAILED };

struct transfer_status {
  enum transfer_state state;
  uint64_t size, copied; /* bytes */
  char error[600];
};

struct volume_transfer;

/* changed: called when the state has changed, never from within one of these functions. */
struct volume_transfer *volume_transfer_start(const struct controller_context *ctx, const struct volume_group *group, void (*changed)(void *arg),
                                              void *arg);
void volume_transfer_finish(struct volume_transfer *transfer); /* in TRANSFER_COPIED, once nothing writes to the volumes any more */
const struct transfer_status *volume_transfer_status(const struct volume_transfer *transfer);
void volume_transfer_free(struct volume_transfer *transfer); /* accepts NULL */

#endif
