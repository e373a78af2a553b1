/* The leading master's part in moves: it runs a transfer (volume_transfer.h) for each, and ends the phases FILL and FINISH by its results.
 * FILL also lasts until the target node has the services' images (move_images.h).
 *
 * What a transfer has copied is known only to its process, which names itself in the operation as its runner. A leader that finds another runner's
 * move lets it fail: the services then run where they were. Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_MOVES_H
#define ORCA_APISERVER_VOLUMES_VOLUME_MOVES_H

#include "orca-apiserver/controllers/volumes/volume_transfer.h"

struct volume_moves {
  const struct controller_context *ctx;
  char runner[96];
  struct api_smap running; /* PROJECT/OPERATION → struct move */
  void (*changed)(void *arg);
  void *arg;
};

/* changed: a move has come further; call volume_moves_step() soon. */
void volume_moves_init(struct volume_moves *moves, const struct controller_context *ctx, void (*changed)(void *arg), void *arg);
void volume_moves_fini(struct volume_moves *moves); /* ends all transfers; it may be used again */
void volume_moves_step(struct volume_moves *moves, struct volume_edit *edit);

#endif
