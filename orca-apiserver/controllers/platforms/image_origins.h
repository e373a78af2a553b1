/* Finds the images that were built or loaded manually on a node with the containerd image store. There they have a digest like pulled images, so
 * only their registry can tell them apart. It is asked once for each revision, and the result goes into RevisionStatus. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_PLATFORMS_IMAGE_ORIGINS_H
#define ORCA_APISERVER_CONTROLLERS_PLATFORMS_IMAGE_ORIGINS_H

#include "orca-apiserver/controllers/platforms/image_lookup.h"

struct image_origins {
  struct controller *controller; /* commits the results; the other fields start as zeroes */
  struct image_lookup *lookup;
  char key[KEY_MAX]; /* of the RevisionStatus that the lookup is for */
  uint64_t mod;

  struct api_smap undecided; /* such keys, until retry_at */
  int64_t retry_at;
  unsigned turn;
};

/* Starts the next lookup, unless one is running. Only the leader calls this, periodically. */
void image_origins_step(struct image_origins *origins);
void image_origins_fini(struct image_origins *origins);

#endif
