/* Has the target node of a move get the images of the moving services (move_revisions.h), while these still run. Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_MOVE_IMAGES_H
#define ORCA_APISERVER_VOLUMES_MOVE_IMAGES_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

enum move_images_state { MOVE_IMAGES_PENDING, MOVE_IMAGES_READY, MOVE_IMAGES_FAILED };

struct move_images { /* the owner sets the first three fields, and must not move the struct afterwards */
  const struct controller_context *ctx;
  void (*changed)(void *arg); /* the node has answered */
  void *arg;
  struct api_smap requests; /* one for each container of a revision */
  char error[800];          /* with MOVE_IMAGES_FAILED */
};

/* Requests the images that are needed now, and forgets those that a deploy has replaced. Call it every second, for retries. Returns
 * MOVE_IMAGES_READY at once if the node or a master runs an earlier release. */
enum move_images_state move_images_step(struct move_images *images, const struct volume_group *move);
void move_images_fini(struct move_images *images);

#endif
