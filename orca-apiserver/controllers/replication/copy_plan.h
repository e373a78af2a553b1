/* Decides which nodes are asked about an image, and which node gets its next copy. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPLICATION_COPY_PLAN_H
#define ORCA_APISERVER_CONTROLLERS_REPLICATION_COPY_PLAN_H

#include "orca-apiserver/state/kept_images.h"

/* Adds the IDs of the images to observe on a node, as keys. node NULL: on any node. */
void copy_plan_observed(const struct api_cache *cache, const struct kept_images *kept, const Model__Node *node, struct api_smap *ids);
/* Returns the node that should fetch the image, or NULL if no copy is needed or possible. failed: has "ID NODE" for pairs to avoid. */
const char *copy_plan_target(const struct api_cache *cache, const struct kept_image *image, const struct api_smap *failed);

#endif
