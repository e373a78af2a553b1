/* Copies volumes from their node into copies on another one, with rsync and through this master: for a move, or as a pass to their standby copies.
 * transfer_steps.h has the steps. Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_TRANSFER_H
#define ORCA_APISERVER_VOLUMES_VOLUME_TRANSFER_H

#include "common/spec/volume_tool_words.h"
#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

enum transfer_state { TRANSFER_MEASURING, TRANSFER_COPYING, TRANSFER_COPIED, TRANSFER_FINISHING, TRANSFER_DONE, TRANSFER_FAILED };

struct transfer_status {
  enum transfer_state state;
  uint64_t size, copied; /* bytes */
  char error[600];
  bool no_room;
  /* Of a pass that is done. */
  int64_t moment_ms;
  uint64_t pause_ms;
  char mark[COPY_MARK_MAX];
};

struct transfer_pass {
  const char *id, *from, *to;
  const char *mark; /* of the copies that it fills; NULL: they have none */
  bool hooks;
};

struct volume_transfer;

/* changed: called when the state has changed, never from within one of these functions. */
struct volume_transfer *volume_transfer_start(const struct controller_context *ctx, const struct volume_group *group, void (*changed)(void *arg),
                                              void *arg);
/* A pass goes from TRANSFER_COPYING to its end by itself. Copies the texts. */
struct volume_transfer *volume_transfer_start_pass(const struct controller_context *ctx, const struct transfer_pass *pass, void (*changed)(void *arg),
                                                   void *arg);
void volume_transfer_repeat(struct volume_transfer *transfer); /* in TRANSFER_COPIED: runs the live rounds again */
void volume_transfer_finish(struct volume_transfer *transfer); /* in TRANSFER_COPIED, once nothing writes to the volumes any more */
const struct transfer_status *volume_transfer_status(const struct volume_transfer *transfer);
void volume_transfer_free(struct volume_transfer *transfer); /* accepts NULL */

#endif
