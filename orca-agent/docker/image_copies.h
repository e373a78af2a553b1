/* The ids that images from other nodes have on this one (image_ids.h), as symbolic links STATE_DIR/agent/images/DIGEST. Without its link such an
 * image is fetched again. Threads: the loop's. */
#ifndef ORCA_AGENT_DOCKER_IMAGE_COPIES_H
#define ORCA_AGENT_DOCKER_IMAGE_COPIES_H

#include "common/err.h"
#include "orca-agent/docker/image_ids.h"
#include "proto/node.pb-c.h"

/* dir: STATE_DIR/agent. id: what the cluster calls the image; local: what this node's Docker does. */
int image_copies_add(const char *dir, const char *id, const char *local, struct err *err);
/* image: an id, or NAME@DIGEST. Returns `out` with the id of its copy, or `image` if it was not fetched. */
const char *image_copies_find(const char *dir, const char *image, char out[IMAGE_ID_SIZE]);
/* Adds the cluster's ids to the names of this node's images, and removes old links to images that are not among these. */
void image_copies_name(const char *dir, Node__FindNeeded *stored);

/* Records that a registry supplied the image, in STATE_DIR/agent/pulled. The containerd image store does not distinguish it from a local build. */
int image_copies_mark_pulled(const char *dir, const char *id, struct err *err);
bool image_copies_was_pulled(const char *dir, const char *id);

#endif
