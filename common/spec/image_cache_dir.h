/* Where a master's agent keeps the images of the cluster's backups, and restore-cluster puts them back. */
#ifndef ORCA_COMMON_SPEC_IMAGE_CACHE_DIR_H
#define ORCA_COMMON_SPEC_IMAGE_CACHE_DIR_H

#define NODE_IMAGE_CACHE_DIR "image-cache" /* in STATE_DIR/agent */

#endif
