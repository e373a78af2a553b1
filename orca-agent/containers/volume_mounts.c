#include "orca-agent/containers/volume_mounts.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/docker/docker_mount.h"

/* Docker covers this folder with an empty one after all mounts, so the container does not see what is mounted there. */
#define MASKED "/sys/firmware"

static json_t *whole_volume(const char *name, json_t *target, bool read_only, bool nocopy) {
  json_t *mount = json_pack("{s:s, s:s, s:o, s:b, s:o*}", "Type", "volume", "Source", name, "Target", target, "ReadOnly", read_only, "VolumeOptions",
                            nocopy ? json_pack("{s:b}", "NoCopy", 1) : NULL);
  return docker_mount_require_volume(mount);
}

/* Docker refuses ReadOnly for an anonymous volume. */
static json_t *subpath(const char *name, const Model__Volume *v, json_t *link) {
  json_t *options = json_pack("{s:s, s:s, s:o}", "type", "none", "o", v->read_only ? "bind,ro" : "bind", "device", link);
  return json_pack("{s:s, s:s, s:{s:b, s:{s:s, s:s}, s:{s:s, s:o}}}", "Type", "volume", "Target", PB_STR(v->target), "VolumeOptions", "NoCopy", 1,
                   "Labels", SUBPATH_LABEL_VOLUME, name, SUBPATH_LABEL_FOLDER, v->subpath, "DriverConfig", "Name", "local", "Options", options);
}

/* Whether the nth volume is the first subpath of one that the spec does not mount as a whole. */
static bool needs_hidden_mount(const Model__ServiceSpec *spec, size_t n) {
  for (size_t k = 0; k < spec->n_volumes; k++)
    if (strcmp(PB_STR(spec->volumes[k]->source), PB_STR(spec->volumes[n]->source)) == 0 && (k < n || !spec->volumes[k]->subpath))
      return false;
  return true;
}

bool volume_mounts_add(json_t *mounts, const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                       const char *files_dir) {
  char container[AGENT_NAME_MAX], name[AGENT_NAME_MAX];
  size_t subpaths = 0, hidden = 0;
  int rc = 0;
  agent_container_name(core, i, container);
  for (size_t n = 0; n < spec->n_volumes; n++) {
    const Model__Volume *v = spec->volumes[n];
    agent_volume_name(core, i->assigned, PB_STR(v->source), name);
    rc |= json_array_append_new(mounts, v->subpath
                                            ? subpath(name, v, json_sprintf("%s/mounts/%s/" SUBPATH_LINK, PB_STR(files_dir), container, subpaths++))
                                            : whole_volume(name, json_string(PB_STR(v->target)), PB_GET(v, read_only, 0), v->nocopy || v->seed));
    /* Docker and the agent must know that the container has the volume: else `docker volume prune` deletes it, and a move does not wait. */
    if (needs_hidden_mount(spec, n))
      rc |= json_array_append_new(mounts, whole_volume(name, json_sprintf(MASKED "/%zu", hidden++), true, true));
  }
  if (hidden) /* for their mount points */
    rc |= json_array_append_new(mounts, json_pack("{s:s, s:s, s:{s:i}}", "Type", "tmpfs", "Target", MASKED, "TmpfsOptions", "SizeBytes", 4096));
  return rc == 0;
}
