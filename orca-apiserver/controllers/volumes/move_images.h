/* Has the target node of a move get the images of the moving services (move_revisions.h), while these still run. Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_MOVE_IMAGES_H
#define ORCA_APISERVER_VOLUMES_MOVE_IMAGES_H

#include "orca-apiserver/images/prefetches.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

/* As prefetches_step(), for the revisions that the move needs now. */
enum prefetch_state move_images_step(struct prefetches *images, const struct volume_group *move);

#endif
