/* Items of HostConfig.Mounts. Threads: pure. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_MOUNT_H
#define ORCA_AGENT_DOCKER_DOCKER_MOUNT_H

#include <jansson.h>

#define DOCKER_MOUNT_MUST_EXIST "orca-must-exist" /* the driver option; Docker's error quotes it */

/* Makes the container's creation fail if the mount's volume is missing. By default Docker creates an empty one, which hides the loss of a volume that
 * was deleted after the agent checked it. Returns the mount. NULL and mounts of other types are returned unchanged. */
json_t *docker_mount_require_volume(json_t *mount);

#endif
