#include "orca-agent/docker/docker_mount.h"

#include <string.h>

#include "common/alloc.h"
#include "common/json.h"

/* Docker ignores driver options for a volume that exists, and its default driver rejects an unknown one. Without a driver name, the existing volume
 * may have any driver. */
json_t *docker_mount_require_volume(json_t *mount) {
  if (strcmp(json_text(mount, "Type"), "volume") != 0)
    return mount;

  if (!json_object_get(mount, "VolumeOptions"))
    json_object_set_new(mount, "VolumeOptions", allocated(json_object()));

  json_t *driver = allocated(json_pack("{s:{s:s}}", "Options", DOCKER_MOUNT_MUST_EXIST, "true"));
  json_object_set_new(json_object_get(mount, "VolumeOptions"), "DriverConfig", driver);
  return mount;
}
