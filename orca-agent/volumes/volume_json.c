/* The part of volume_docker.h that only describes copies. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-agent/docker/docker_mount.h"
#include "orca-agent/host_path.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/host_directory.h"
#include "orca-agent/volumes/volume_docker.h"

void volume_docker_name(const struct agent_core *core, const char *copy, char out[AGENT_NAME_MAX]) {
  agent_copy_name(core, copy, out);
}

const char *volume_docker_copy(const struct agent_core *core, const char *name) {
  char prefix[AGENT_NAME_MAX];
  if (image_volume_is_anonymous(name))
    return name;

  agent_copy_name(core, "", prefix);
  size_t len = strlen(prefix);
  return strncmp(name, prefix, len) == 0 && volume_copy_name_valid(name + len) ? name + len : NULL;
}

/* //HOST/SHARE is a share only for these types, and only without a flag that makes the kernel ignore the type. */
static bool is_share(const json_t *options) {
  static const char *const flags[] = {"bind", "rbind", "move", "remount"};
  const char *type = json_text(options, "type");
  for (const char *at = json_text(options, "o"); *(at += strspn(at, ","));) {
    size_t len = strcspn(at, ",");
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
      if (strlen(flags[i]) == len && memcmp(at, flags[i], len) == 0)
        return false;
    at += len;
  }
  return strncmp(json_text(options, "device"), "//", 2) == 0 && (strcmp(type, "cifs") == 0 || strcmp(type, "smb3") == 0);
}

const char *volume_docker_host_path(const json_t *options) {
  const char *device = json_text(options, "device");
  return *device == '/' && !is_share(options) ? device : NULL;
}

json_t *volume_docker_options(const struct agent_core *core, const Model__Volume *definition, struct err *err) {
  char real[PATH_MAX];
  json_t *options = json_object();
  int rc = 0;
  err_set(err, ERR_UNPROCESSABLE, "a volume option or the resolved device path is not valid UTF-8");
  for (size_t i = 0; rc == 0 && definition && i < definition->n_options; i++) {
    char *value = xstrdup(PB_STR(definition->options[i]->value));
    spec_unescape_text(value);
    rc = json_object_set_new(options, PB_STR(definition->options[i]->key), json_string(value));
    free(value);
  }
  if (rc == 0 && definition && definition->has_size)
    rc = json_object_set_new(options, "size", json_sprintf("%llu", (unsigned long long)definition->size));
  const char *path = rc == 0 ? volume_docker_host_path(options) : NULL;
  if (path)
    rc = host_path_resolve(path, core->cluster, real, err) < 0 ? -1 : json_object_set_new(options, "device", json_string(real));
  if (rc < 0)
    json_decref(options);
  return rc < 0 ? NULL : options;
}

json_t *volume_docker_json(const struct agent_core *core, const char *copy, const char *volume, const Model__Volume *definition, struct err *err) {
  char name[AGENT_NAME_MAX], project[64], source[VOLUME_NAME_MAX], slot[64];
  if (!volume_copy_name_valid(copy) || !volume_id_parse(volume, project, source, slot)) {
    err_set(err, ERR_INVALID, "invalid volume copy name");
    return NULL;
  }
  json_t *options = volume_docker_options(core, definition, err);
  if (!options) {
    err_context(err, "volume %s", source);
    return NULL;
  }
  volume_docker_name(core, copy, name);
  json_t *body = json_pack("{s:s, s:s, s:o, s:{s:s, s:s, s:s, s:s, s:s*}}", "Name", name, "Driver",
                           definition && *PB_STR(definition->driver) ? definition->driver : "local", "DriverOpts", options, "Labels",
                           AGENT_LABEL_CLUSTER, core->cluster_id, AGENT_LABEL_NODE, core->node, AGENT_LABEL_PROJECT, project, AGENT_LABEL_VOLUME,
                           source, AGENT_LABEL_SLOT, *slot ? slot : NULL);
  if (!body)
    err_set(err, ERR_UNPROCESSABLE, "volume %s: the driver name is not valid UTF-8", source);
  return body;
}

static json_t *host_directory_mount(const struct agent_core *core, const Node__VolumeTask *permit, const char *target, bool write) {
  char path[PATH_MAX];
  struct err err;
  if (host_directory_resolve(permit, core->cluster, path, &err) == 0)
    return tool_container_bind(path, target, !write);

  log_warn("failed to mount a host path for a task", "volume", PB_STR(permit->volume), "error", err.msg);
  return NULL;
}

/* Whether Docker's directory holds the copy's data. A copy with a definition only points to its data, so Docker may create it again. */
static bool is_in_docker_directory(const Node__VolumeTask *permit) {
  return permit->from_defined || (permit->kind == NODE__VOLUME_TASK_KIND__TASK_READ && !permit->definition);
}

json_t *volume_docker_mount(const struct agent_core *core, const Node__VolumeTask *permit, const char *target, bool write) {
  if (host_directory_is_copy_of(permit))
    return host_directory_mount(core, permit, target, write);

  struct err err;
  json_t *body = volume_docker_json(core, PB_STR(permit->copy), PB_STR(permit->volume), permit->from_defined ? NULL : permit->definition, &err);
  const char *path = volume_docker_host_path(json_object_get(body, "DriverOpts"));
  bool refused = !body || (path && host_path_find_link(path, &err) != 0);
  if (refused)
    log_warn("failed to mount a volume for a task", "volume", PB_STR(permit->volume), "error", err.msg);
  json_t *mount = refused ? NULL
                          : json_pack("{s:s, s:O, s:s, s:b, s:{s:b, s:O, s:{s:O, s:O}}}", "Type", "volume", "Source", json_object_get(body, "Name"),
                                      "Target", target, "ReadOnly", !write, "VolumeOptions", "NoCopy", 1, "Labels", json_object_get(body, "Labels"),
                                      "DriverConfig", "Name", json_object_get(body, "Driver"), "Options", json_object_get(body, "DriverOpts"));
  json_decref(body);
  return !write && is_in_docker_directory(permit) ? docker_mount_require_volume(mount) : mount;
}
